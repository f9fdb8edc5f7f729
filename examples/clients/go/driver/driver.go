// Package driver runs the workloads of the scorecard. Each library has a program of its own:
//
//	LIBRARY-driver defaults|recipe [WORKLOAD,…]
package driver

import (
	"fmt"
	"log"
	"net"
	"os"
	"strconv"
	"strings"
	"time"
)

// Client adapts a library to the workloads.
type Client interface {
	Incr(key string) (int64, error)
	Push(queue, job string) (int64, error)
	Publish(channel, message string) (int64, error)
	// Pop waits up to 2 s for a job. An empty queue is no error.
	Pop(queue, taken string, handle func(string)) error
	Listen(channel string, handle func(string)) error
}

// Target describes the client that a program must build.
type Target struct {
	Mode       string
	Addresses  []string
	Service    string
	UsesRecipe bool
}

var (
	start     = time.Now()
	isHealthy = len(os.Args) > 2 && os.Args[2] == "healthy"
)

// Run runs the chosen workloads for REBOUND_SECONDS.
func Run(build func(Target) Client) {
	duration, err := time.ParseDuration(os.Getenv("REBOUND_SECONDS") + "s")
	if err != nil || len(os.Args) < 2 || (os.Args[1] != "defaults" && os.Args[1] != "recipe") {
		log.Fatal("expected REBOUND_SECONDS, and the argument `defaults` or `recipe`")
	}

	chosen := "sequential,overlapping,worker,subscriber"
	if len(os.Args) > 2 && !isHealthy {
		chosen = os.Args[2]
	}
	for _, name := range strings.Split(chosen, ",") {
		go workload(name).run(func() Client { return build(readTarget()) })
	}
	time.Sleep(duration)
}

func readTarget() Target {
	target := Target{Mode: os.Getenv("REBOUND_MODE"), UsesRecipe: os.Args[1] == "recipe"}
	addresses := net.JoinHostPort(os.Getenv("REBOUND_HOST"), os.Getenv("REBOUND_PORT"))
	switch target.Mode {
	case "sentinel":
		addresses = os.Getenv("REBOUND_SENTINELS")
		target.Service = os.Getenv("REBOUND_SERVICE")
	case "cluster":
		addresses = os.Getenv("REBOUND_NODES")
	}
	target.Addresses = strings.Split(addresses, ",")
	return target
}

type workload string

func (w workload) run(connect func() Client) {
	client := connect()
	incr := func(number string) (int64, error) {
		return client.Incr(fmt.Sprintf("{bar}:%s:%s", w, number))
	}
	handle := func(number string) { w.report("received", number, "") }

	switch w {
	case "sequential", "overlapping":
		w.produce(250*time.Millisecond, incr)
	case "worker":
		consumer := connect()
		go w.consume(func() error { return consumer.Pop("{bar}:jobs", "{bar}:taken", handle) })
		w.produce(500*time.Millisecond, func(number string) (int64, error) {
			return client.Push("{bar}:jobs", number)
		})
	case "subscriber":
		consumer := connect()
		go w.consume(func() error { return consumer.Listen("{bar}:news", handle) })
		time.Sleep(400 * time.Millisecond)
		w.produce(500*time.Millisecond, func(number string) (int64, error) {
			return client.Publish("{bar}:news", number)
		})
	default:
		log.Fatalf("unknown workload %q", w)
	}
}

// produce makes numbered calls. After 5 s, a healthy run idles and then slows down.
func (w workload) produce(pause time.Duration, command func(string) (int64, error)) {
	call := func(number string) {
		if reply, err := command(number); err != nil {
			w.report("error", number, err)
		} else {
			w.report("ok", number, reply)
		}
	}

	for number := 1; ; number++ {
		if w == "overlapping" {
			go call(strconv.Itoa(number))
		} else {
			call(strconv.Itoa(number))
		}

		if elapsed := time.Since(start); isHealthy && elapsed > 5*time.Second {
			pause = max(17*time.Second-elapsed, time.Second)
		}
		time.Sleep(pause)
	}
}

func (w workload) consume(step func() error) {
	for {
		if err := step(); err != nil {
			w.report("error", "0", err)
			time.Sleep(250 * time.Millisecond)
		}
	}
}

func (w workload) report(outcome, number string, detail any) {
	fmt.Println("EVENT", time.Now().UnixMilli(), w, outcome, number, detail)
}
