// Recipe: go-redis 9.24.1
// Requires: 9.0
// Recovery: 15 s
// Recovery (cluster): 20 s
// Price (dead-connection): A dial fails after 5 s, and an idle connection sends a probe
//   every 4 s.
// Price (reconnect): A call fails after one failed dial for each try.
// Price (resend): Calls return errors in a failover, and a failed write may have run.
// Price (topology): A cluster client that is in use asks one node for the slot map every 5
//   s.
// Price (subscriber): A proxy may close a subscription that sends no PING.
// Limit (standalone, redirect, readonly): The library does not follow REDIRECT, so it needs
//   a name that moves.
// Limit (dns, readonly): A transaction, or a pipeline that begins with a read, keeps its
//   connection after READONLY. ConnMaxLifetime limits that outage. To avoid it, end each
//   failover with CLIENT KILL TYPE normal on the old primary.
//   Fails: planned, slow-hand-over, failback
// Limit (timeout): Keep the default ReadTimeout. A blocking call ignores it, and waits for
//   a frozen server 10 s longer than it blocks. To shorten that, set ContextTimeoutEnabled
//   and give the call's context a deadline.
// Limit (subscriber): No option makes Channel() leave a frozen server, because its health
//   check awaits no PONG. Use Ping and ReceiveTimeout, and subscribe again after a timeout.
//   Fails: frozen-primary
// Limit (cluster, resend): A cluster client resends up to MaxRedirects times, and needs
//   that option to follow MOVED. Make your writes safe to repeat.
//   Fails: lost-reply, closed-connection

// --- all
package main

import (
	// --- dead-connection
	"context"
	"crypto/tls"
	"net"
	// --- dead-connection, topology, resend
	"time"

	// --- all
	"github.com/redis/go-redis/v9"
)

// --- whole-file
// With an older version, the compiler's first error names this type.
type needsGoRedis_9_18_OrLater redis.ClusterOptions

var _ = needsGoRedis_9_18_OrLater{ClusterStateReloadInterval: 0}

// --- dns, standalone
func connect(options *redis.Options) *redis.Client {
	// [dead-connection] Ends a dial after 5 s, and a dead link after 10.
	options.Dialer = keepAlive(options.TLSConfig)
	// [reconnect, since 9.17] Dials once for each try of a call.
	options.DialerRetries = 1
	// [resend] Returns an error instead of repeating a write. Reads lose their retries too.
	options.MaxRetries = -1
	// [resend] Waits for a busy pool as long as the default's four tries did.
	options.PoolTimeout = 24 * time.Second

	return redis.NewClient(options)
}

// --- sentinel
func connectSentinel(options *redis.FailoverOptions) *redis.Client {
	// [dead-connection] Ends a dial after 5 s, and a dead link after 10.
	options.Dialer = keepAlive(options.TLSConfig)
	// [reconnect, since 9.17.3] Dials once for each try of a call.
	options.DialerRetries = 1
	// [resend] Returns an error instead of repeating a write. Reads lose their retries too.
	options.MaxRetries = -1
	// [resend] Waits for a busy pool as long as the default's four tries did.
	options.PoolTimeout = 24 * time.Second

	return redis.NewFailoverClient(options)
}

// --- cluster
func connectCluster(options *redis.ClusterOptions) *redis.ClusterClient {
	// [dead-connection] Ends a dial after 5 s, and a dead link after 10.
	options.Dialer = keepAlive(options.TLSConfig)
	// [reconnect, since 9.17.3] Dials once for each try of a call.
	options.DialerRetries = 1
	// [topology, since 9.18] A timeout reloads no slot map, so
	// this limits the outage. A client that is in use asks one node this often.
	options.ClusterStateReloadInterval = 5 * time.Second

	return redis.NewClusterClient(options)
}

// --- all
// [subscriber] Turns off the PING, which suspends TCP keepalive while it is unanswered.
// Omit this behind a proxy that closes idle connections.
func messages(pubsub *redis.PubSub) <-chan *redis.Message {
	return pubsub.Channel(redis.WithChannelHealthCheckInterval(0))
}

// --- dead-connection
// keepAlive is the library's dialer with shorter timers. It needs Go 1.23.
func keepAlive(config *tls.Config) func(context.Context, string, string) (net.Conn, error) {
	dialer := &net.Dialer{Timeout: 5 * time.Second, KeepAliveConfig: net.KeepAliveConfig{
		Enable: true, Idle: 4 * time.Second, Interval: 2 * time.Second, Count: 3,
	}}
	if config == nil {
		return dialer.DialContext
	}
	return (&tls.Dialer{NetDialer: dialer, Config: config}).DialContext
}
