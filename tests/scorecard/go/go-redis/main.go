// The scorecard's driver for go-redis.
package main

import (
	"context"
	"time"

	"scorecard/driver"

	"github.com/redis/go-redis/v9"
)

var background = context.Background()

// The defaults. The script `build` replaces them with the functions of an excerpt.
var library = struct {
	connect         func(*redis.Options) *redis.Client
	connectSentinel func(*redis.FailoverOptions) *redis.Client
	connectCluster  func(*redis.ClusterOptions) *redis.ClusterClient
	messages        func(*redis.PubSub) <-chan *redis.Message
}{
	redis.NewClient,
	redis.NewFailoverClient,
	redis.NewClusterClient,
	func(pubsub *redis.PubSub) <-chan *redis.Message { return pubsub.Channel() },
}

type adapter struct{ db redis.UniversalClient }

func main() {
	driver.Run(build)
}

func build(target driver.Target) driver.Client {
	options := &redis.UniversalOptions{
		Addrs:            target.Addresses,
		MasterName:       target.Service,
		Password:         target.Password,
		SentinelPassword: target.SentinelPassword,
		TLSConfig:        target.TLS,
	}

	switch target.Mode {
	case "sentinel":
		return adapter{library.connectSentinel(options.Failover())}
	case "cluster":
		return adapter{library.connectCluster(options.Cluster())}
	default:
		return adapter{library.connect(options.Simple())}
	}
}

func (a adapter) Set(key, value string) error {
	return a.db.Set(background, key, value, 0).Err()
}

func (a adapter) Get(key string) error {
	return a.db.Get(background, key).Err()
}

func (a adapter) Incr(key string) (int64, error) {
	return a.db.Incr(background, key).Result()
}

func (a adapter) Batch(key string, isTransaction bool) (int64, error) {
	pipeline := a.db.Pipeline()
	if isTransaction {
		pipeline = a.db.TxPipeline()
	}

	pipeline.Get(background, key)
	increment := pipeline.IncrBy(background, key, 1)
	if _, err := pipeline.Exec(background); err != nil && err != redis.Nil {
		return 0, err
	}
	return increment.Result()
}

func (a adapter) Push(queue, job string) (int64, error) {
	return a.db.RPush(background, queue, job).Result()
}

func (a adapter) Publish(channel, message string) (int64, error) {
	return a.db.Publish(background, channel, message).Result()
}

func (a adapter) Pop(queue string, timeout time.Duration, handle func(string)) error {
	popped, err := a.db.BLPop(background, timeout, queue).Result()
	if err == redis.Nil {
		return nil
	}
	if err == nil {
		handle(popped[1])
	}
	return err
}

func (a adapter) Listen(channel string, handle func(string)) error {
	for message := range library.messages(a.db.Subscribe(background, channel)) {
		handle(message.Payload)
	}
	return redis.ErrClosed
}
