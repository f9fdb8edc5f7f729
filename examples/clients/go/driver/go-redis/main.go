// The scorecard's driver for go-redis. install-drivers copies the recipe into this folder.
package main

import (
	"context"
	"time"

	"clients/driver"

	"github.com/redis/go-redis/v9"
)

var background = context.Background()

type adapter struct {
	db         redis.UniversalClient
	usesRecipe bool
}

func main() {
	driver.Run(func(target driver.Target) driver.Client {
		return adapter{build(target), target.UsesRecipe}
	})
}

func build(target driver.Target) redis.UniversalClient {
	options := &redis.UniversalOptions{Addrs: target.Addresses, MasterName: target.Service}
	switch {
	case !target.UsesRecipe:
		return redis.NewUniversalClient(options)
	case target.Mode == "sentinel":
		return connectSentinel(options)
	case target.Mode == "cluster":
		return connectCluster(options)
	default:
		return connect(options)
	}
}

func (a adapter) Incr(key string) (int64, error) {
	return a.db.Incr(background, key).Result()
}

func (a adapter) Push(queue, job string) (int64, error) {
	return a.db.RPush(background, queue, job).Result()
}

func (a adapter) Publish(channel, message string) (int64, error) {
	return a.db.Publish(background, channel, message).Result()
}

func (a adapter) Pop(queue, taken string, handle func(string)) error {
	if a.usesRecipe {
		return workOnce(background, a.db, queue, taken, handle)
	}

	popped, err := a.db.BLPop(background, 2*time.Second, queue).Result()
	if err == redis.Nil {
		return nil
	}
	if err == nil {
		handle(popped[1])
	}
	return err
}

func (a adapter) Listen(channel string, handle func(string)) error {
	if a.usesRecipe {
		listen(background, a.db, channel, handle)
		return nil
	}

	for message := range a.db.Subscribe(background, channel).Channel() {
		handle(message.Payload)
	}
	return redis.ErrClosed
}
