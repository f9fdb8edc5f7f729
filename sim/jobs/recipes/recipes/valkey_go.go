// Recipe: valkey-go 1.0.80
// Recovery: 15 s
// Recovery (sentinel): 25 s
// Price (dead-connection): An idle connection sends a keepalive probe every 4 s.
// Price (redirect): A whole pipeline is repeated if a part of it is redirected.
// Price (sentinel): The client sends its Sentinel a PING every second.
// Limit (sentinel, readonly): A client that misses Sentinel's announcement keeps the old
//   primary. Create a new client after READONLY. TopologyRefreshInterval would ask again,
//   but its retries multiply while the primary is down, and flood the Sentinels.
// Limit (dns, readonly): No option safely leaves a demoted primary: ConnLifetime can repeat
//   a write, and EnableRedirect abandons the name. Create a new client after READONLY, or
//   end each failover with CLIENT KILL TYPE normal on the old primary.
//   Fails: planned, slow-hand-over, failback
// Limit (timeout): A call waits 10 s for a frozen server, and a shorter ConnWriteTimeout
//   fails long pipelines. No option limits a blocking call, so give its context a deadline.
//   Fails: frozen-primary
// Limit (cluster, subscriber): PUBLISH and SUBSCRIBE go to a random node, even a dead one.
//   Route them with SetSlot(channel), or use SPUBLISH and SSUBSCRIBE.
//   Fails: silent-host, partition

// --- all
package main

import (
	// --- dead-connection
	"net"
	// --- dead-connection, connect
	"time"

	// --- all
	"github.com/valkey-io/valkey-go"
)

// --- whole-file
// With an older version, the compiler's first error names this type.
type needsValkeyGo_1_0_67_OrLater valkey.StandaloneOption

var _ = needsValkeyGo_1_0_67_OrLater{EnableRedirect: true}

// --- all
func connect(option valkey.ClientOption) (valkey.Client, error) {
	// [dead-connection] Notices a lost host after 10 s in a blocking call. It needs Go 1.23.
	option.Dialer.KeepAliveConfig = net.KeepAliveConfig{
		Enable: true, Idle: 4 * time.Second, Interval: 2 * time.Second, Count: 3,
	}
	// --- standalone
	// [redirect, since 1.0.67] Follows a hand-over. It needs Valkey 8 or later, and
	// repeats a whole pipeline if a part of it is redirected.
	option.Standalone.EnableRedirect = true
	// --- sentinel
	// [sentinel] Skips a silent Sentinel. KeepAlive turns on a PING every second.
	option.Sentinel.Dialer.Timeout = 5 * time.Second
	option.Sentinel.Dialer.KeepAlive = time.Second

	// --- all
	return valkey.NewClient(option)
}
