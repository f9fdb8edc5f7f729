// Recipe: valkey-go 1.0.80
// Price: Writes return errors during a failover, and the caller must handle them. A write
//   that failed may have run. A subscriber misses messages until it is back, and a job can
//   be handled twice.
// Limit (standalone): This recipe needs a name that moves. Without one, the library can
//   follow REDIRECT with Standalone.EnableRedirect, which the recipe's tests do not cover.
// Limit (cluster): A command without a key, such as PUBLISH, goes to a random node, even a
//   dead one of InitAddress. Route each such command with SetSlot.

// --- all
package main

import (
	"context"
	"net"
	"time"

	"github.com/valkey-io/valkey-go"
)

// --- dns, standalone
import (
	"bytes"
	"crypto/tls"
)

// --- subscriber
import "log"

// --- all
// The longest time for which a command blocks or runs.
const longestCommandSeconds = 2

// newClient adds the recipe to your addresses, password and TLSConfig.
func newClient(option valkey.ClientOption) (valkey.Client, error) {
	// [timeout] Limits the wait for a reply, and for the library's own PING.
	option.ConnWriteTimeout = (longestCommandSeconds + 1) * time.Second
	// [connect] Gives up on an address that does not answer.
	option.Dialer.Timeout = time.Second
	// [dead-connection] Notices a lost host after 5 s, even in a call without a timeout.
	option.Dialer.KeepAliveConfig = net.KeepAliveConfig{
		Enable: true, Idle: 2 * time.Second, Interval: time.Second, Count: 3,
	}
	// [reconnect] Uses one connection, so that only one has to notice a failure.
	option.PipelineMultiplex = -1

	return valkey.NewClient(option)
}

// A blocking command ignores ConnWriteTimeout, so give it this context.
func withDeadline(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, (longestCommandSeconds+1)*time.Second)
}

// --- dns, standalone
func connect(option valkey.ClientOption) (valkey.Client, error) {
	// [readonly, dns] No option leaves a demoted primary, so the connection closes itself.
	option.DialCtxFn = func(
		ctx context.Context, address string, dialer *net.Dialer, config *tls.Config,
	) (net.Conn, error) {
		dial := dialer.DialContext
		if config != nil {
			dial = (&tls.Dialer{NetDialer: dialer, Config: config}).DialContext
		}
		conn, err := dial(ctx, "tcp", address)
		return primaryConn{conn}, err
	}

	return newClient(option)
}

// primaryConn is a connection that only a primary may keep.
type primaryConn struct{ net.Conn }

// Read delivers a READONLY error, and then closes.
func (conn primaryConn) Read(buffer []byte) (int, error) {
	length, err := conn.Conn.Read(buffer)
	data := buffer[:length]
	if bytes.HasPrefix(data, []byte("-READONLY ")) ||
		bytes.Contains(data, []byte("\r\n-READONLY You can't write")) {
		conn.Close()
	}
	return length, err
}

// --- sentinel
func connectSentinel(option valkey.ClientOption) (valkey.Client, error) {
	// [sentinel] Skips a silent Sentinel. KeepAlive turns on the PING that detects one.
	option.Sentinel.Dialer = net.Dialer{Timeout: time.Second, KeepAlive: time.Second}

	return newClient(option)
}

// --- cluster
func connectCluster(option valkey.ClientOption) (valkey.Client, error) {
	// [topology] Finds a new primary even if no call fails.
	option.ClusterOption.ShardsRefreshInterval = 3 * time.Second

	return newClient(option)
}

// --- subscriber
// [subscriber] Subscribes again whenever Receive returns.
func listen(ctx context.Context, db valkey.Client, name string, use func(string)) {
	deliver := func(message valkey.PubSubMessage) { use(message.Message) }
	for ctx.Err() == nil {
		subscribe := db.B().Subscribe().Channel(name).Build()
		err := db.Receive(ctx, subscribe.SetSlot(name), deliver)
		log.Print("the subscription ended: ", err)
		time.Sleep(200 * time.Millisecond)
	}
}

// In a cluster, SetSlot sends the message to a current primary.
func publish(ctx context.Context, db valkey.Client, name, message string) (int64, error) {
	command := db.B().Publish().Channel(name).Message(message).Build()
	return db.Do(ctx, command.SetSlot(name)).AsInt64()
}

// --- worker
// [job] Keeps a job in `taken`, this worker's list in the queue's slot, until it is done.
func workOnce(
	ctx context.Context, db valkey.Client, queue, taken string, handle func(string),
) error {
	job, err := db.Do(ctx, db.B().Lindex().Key(taken).Index(0).Build()).ToString()
	if valkey.IsValkeyNil(err) {
		limited, cancel := withDeadline(ctx)
		defer cancel()
		move := db.B().Blmove().Source(queue).Destination(taken).Left().Right()
		job, err = db.Do(limited, move.Timeout(longestCommandSeconds).Build()).ToString()
	}
	if valkey.IsValkeyNil(err) {
		return nil
	} else if err != nil {
		return err
	}
	handle(job)
	return db.Do(ctx, db.B().Lrem().Key(taken).Count(1).Element(job).Build()).Error()
}
