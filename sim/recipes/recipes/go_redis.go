// Recipe: go-redis 9.24.1
// Price: Calls return errors during a failover, and the caller must handle them. A write
//   that failed may have run. A subscriber misses messages until it is back, and a job can
//   be handled twice.
// Limit (standalone): The library does not follow REDIRECT, so it needs a name that moves.
// Limit (cluster): The hook covers single commands. A pipeline can still be sent twice.

// --- all
package main

import (
	"context"
	"crypto/tls"
	"net"
	"time"

	"github.com/redis/go-redis/v9"
)

// --- cluster
import "errors"

// --- subscriber
import "log"

// --- all
// The longest time for which a command blocks or runs.
const longestCommandSeconds = 2

const replyTimeout = (longestCommandSeconds + 1) * time.Second

// configure adds the recipe to your addresses, password and TLSConfig.
func configure(options *redis.UniversalOptions) {
	// [timeout] Closes the connection to a silent server. A blocking pop ignores
	// ReadTimeout and waits 10 s extra, unless its context has a deadline.
	options.ReadTimeout = (longestCommandSeconds + 1) * time.Second
	options.ContextTimeoutEnabled = true
	// [resend] A retry can repeat a write. Omit this if your callers handle no errors.
	options.MaxRetries = -1

	// [connect, dead-connection] Gives up on an address after 1 s, and a lost host after 5.
	options.DialerRetries = 1
	dialer := &net.Dialer{Timeout: time.Second, KeepAliveConfig: net.KeepAliveConfig{
		Enable: true, Idle: 2 * time.Second, Interval: time.Second, Count: 3,
	}}
	options.Dialer = func(ctx context.Context, network, address string) (net.Conn, error) {
		if options.TLSConfig == nil {
			return dialer.DialContext(ctx, network, address)
		}
		secure := tls.Dialer{NetDialer: dialer, Config: options.TLSConfig}
		return secure.DialContext(ctx, network, address)
	}
}

// --- dns, standalone
func connect(options *redis.UniversalOptions) *redis.Client {
	configure(options)
	return redis.NewClient(options.Simple())
}

// --- sentinel
func connectSentinel(options *redis.UniversalOptions) *redis.Client {
	configure(options)
	// [sentinel] A dial includes the query to a Sentinel. If the dial times out first, the
	// library keeps a silent Sentinel.
	options.DialTimeout = 4 * (longestCommandSeconds + 1) * time.Second

	return redis.NewFailoverClient(options.Failover())
}

// --- cluster
func connectCluster(options *redis.UniversalOptions) *redis.ClusterClient {
	configure(options)
	clusterOptions := options.Cluster()
	// [topology] A timeout does not reload the slot map, and the default interval is 60 s.
	clusterOptions.ClusterStateReloadInterval = time.Second

	client := redis.NewClusterClient(clusterOptions)
	// [resend] A cluster client resends despite MaxRetries, unless a hook hides the cause.
	client.OnNewNode(func(node *redis.Client) {
		node.AddHook(noResend{})
	})

	return client
}

// noResend removes the type from a network error.
type noResend struct{}

func (noResend) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, command redis.Cmder) error {
		err := next(ctx, command)
		var reply redis.Error
		isOwn := command.Name() == "cluster" || command.Name() == "hello"
		if err == nil || isOwn || ctx.Err() != nil || errors.As(err, &reply) {
			return err
		}
		return errors.New(err.Error())
	}
}

func (noResend) DialHook(next redis.DialHook) redis.DialHook { return next }

func (noResend) ProcessPipelineHook(h redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return h
}

// --- subscriber
// [subscriber] Replaces PubSub.Channel(), whose health check never waits for its PONG.
func listen(ctx context.Context, db redis.UniversalClient, name string, use func(string)) {
	for ctx.Err() == nil {
		pubsub := db.Subscribe(ctx, name)
		reply, err := pubsub.ReceiveTimeout(ctx, replyTimeout)
		for err == nil && ctx.Err() == nil {
			if message, ok := reply.(*redis.Message); ok {
				use(message.Payload)
			}
			reply, err = pubsub.ReceiveTimeout(ctx, time.Second)
			if err != nil && pubsub.Ping(ctx) == nil {
				reply, err = pubsub.ReceiveTimeout(ctx, replyTimeout)
			}
		}
		log.Print("the subscription ended: ", err)
		pubsub.Close()
		if cluster, ok := db.(*redis.ClusterClient); ok {
			cluster.ReloadState(ctx)
		}
		time.Sleep(200 * time.Millisecond)
	}
}

// --- worker
// [job] Keeps a job in `taken`, this worker's list in the queue's slot, until it is done.
func workOnce(
	ctx context.Context, db redis.Cmdable, queue, taken string, handle func(string),
) error {
	job, err := db.LIndex(ctx, taken, 0).Result()
	if err == redis.Nil {
		limited, cancel := context.WithTimeout(ctx, replyTimeout)
		defer cancel()
		wait := longestCommandSeconds * time.Second
		job, err = db.BLMove(limited, queue, taken, "LEFT", "RIGHT", wait).Result()
	}
	if err == redis.Nil {
		return nil
	} else if err != nil {
		return err
	}
	handle(job)
	return db.LRem(ctx, taken, 1, job).Err()
}
