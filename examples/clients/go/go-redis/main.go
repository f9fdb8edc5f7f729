// go-redis in a failover of `rebound serve`.
package main

import (
	"context"
	"errors"
	"runtime"

	"github.com/redis/go-redis/v9"

	"clients/application"
)

const name = "go-redis"

func connect() redis.UniversalClient {
	switch application.Setting("MODE") {
	case "cluster":
		nodes := []string{application.Node()}
		return redis.NewClusterClient(&redis.ClusterOptions{Addrs: nodes, ClientName: name})
	case "sentinel":
		return redis.NewFailoverClient(&redis.FailoverOptions{
			SentinelAddrs: application.Sentinels(),
			MasterName:    application.Setting("SERVICE"),
			ClientName:    name,
		})
	default:
		return redis.NewClient(&redis.Options{Addr: application.Node(), ClientName: name})
	}
}

func main() {
	// The pool size, and with it the dial breaker, depends on the number of processors.
	runtime.GOMAXPROCS(2)
	ctx, client := context.Background(), connect()
	defer client.Close()
	application.Run(
		func(key string) (string, error) { return client.Set(ctx, key, key, 0).Result() },
		func(key string) (string, error) {
			if value, err := client.Get(ctx, key).Result(); !errors.Is(err, redis.Nil) {
				return value, err
			}
			return "", nil
		},
	)
}
