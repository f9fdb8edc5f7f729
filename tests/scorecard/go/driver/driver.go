// Package driver runs the workloads of the scorecard. Each library has a program of its own:
//
//	driver defaults|recipe CASE
//
// The settings are fixed when the program is built.
package driver

import (
	"crypto/tls"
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
	Set(key, value string) error
	Get(key string) error
	Incr(key string) (int64, error)
	// Batch sends GET and INCRBY together, and returns the latter's reply.
	Batch(key string, isTransaction bool) (int64, error)
	Push(queue, job string) (int64, error)
	Publish(channel, message string) (int64, error)
	// Pop waits for a job. An empty queue is no error.
	Pop(queue string, timeout time.Duration, handle func(string)) error
	Listen(channel string, handle func(string)) error
}

// Target describes the client that a program must build.
type Target struct {
	Mode             string
	Addresses        []string
	Service          string
	Password         string
	SentinelPassword string
	TLS              *tls.Config
}

const (
	queue   = "{bar}:jobs"
	channel = "{bar}:news"
)

var start = time.Now()

// Run runs the chosen case until the process is killed.
func Run(build func(Target) Client) {
	if len(os.Args) != 3 {
		log.Fatal("usage: driver defaults|recipe CASE")
	}
	connect := func() Client { return build(readTarget()) }

	switch os.Args[2] {
	case "steady", "idle":
		go count("sequential", connect())
		go count("overlapping", connect())
		go batch(connect())
		go worker(connect(), connect())
		go subscriber(connect(), connect())
	case "backlog":
		backlog(connect())
	case "endless":
		endless(connect(), connect())
	case "herd":
		for index := range 20 {
			go herdMember(index, connect)
			time.Sleep(50 * time.Millisecond)
		}
	default:
		log.Fatalf("unknown case %q", os.Args[2])
	}

	for {
		time.Sleep(time.Hour)
	}
}

func readTarget() Target {
	target := Target{
		Mode:             os.Getenv("REBOUND_MODE"),
		Password:         os.Getenv("REBOUND_PASSWORD"),
		SentinelPassword: os.Getenv("REBOUND_SENTINEL_PASSWORD"),
	}
	if target.Password != "" {
		target.TLS = &tls.Config{}
	}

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

func count(workload string, client Client) {
	produce(workload, 250*time.Millisecond, func(number int) (int64, error) {
		return client.Incr(fmt.Sprintf("{bar}:%s:%d", workload, number))
	})
}

func batch(client Client) {
	produce("batch", 500*time.Millisecond, func(number int) (int64, error) {
		return client.Batch(fmt.Sprintf("{bar}:batch:%d", number), number%2 == 0)
	})
}

func worker(producer, consumer Client) {
	go consume("worker", func(handle func(string)) error {
		return consumer.Pop(queue, 2*time.Second, handle)
	})
	produce("worker", 500*time.Millisecond, func(number int) (int64, error) {
		return producer.Push(queue, strconv.Itoa(number))
	})
}

func subscriber(producer, consumer Client) {
	go consume("subscriber", func(handle func(string)) error {
		return consumer.Listen(channel, handle)
	})
	time.Sleep(400 * time.Millisecond)
	produce("subscriber", 500*time.Millisecond, func(number int) (int64, error) {
		return producer.Publish(channel, strconv.Itoa(number))
	})
}

func backlog(client Client) {
	if err := client.Set("{bar}:page", strings.Repeat("x", 100_000)); err != nil {
		log.Fatal(err)
	}
	for number := range 300 {
		go func() { reportCall("backlog", number, 0, client.Get("{bar}:page")) }()
	}
}

func endless(producer, consumer Client) {
	go consume("worker", func(handle func(string)) error { return consumer.Pop(queue, 0, handle) })

	for number, due := range []time.Duration{500 * time.Millisecond, 20 * time.Second} {
		time.Sleep(due - time.Since(start))
		reply, err := producer.Push(queue, strconv.Itoa(number))
		reportCall("worker", number, reply, err)
	}
}

func herdMember(index int, connect func() Client) {
	client := connect()
	for number := 1; ; number++ {
		reply, err := client.Incr(fmt.Sprintf("{bar}:herd:%d:%d", index, number))
		reportCall("herd", index, reply, err)
		time.Sleep(time.Second)
	}
}

// produce makes numbered calls. After 5 s, the case `idle` rests and then slows down.
func produce(workload string, pause time.Duration, command func(int) (int64, error)) {
	call := func(number int) {
		reply, err := command(number)
		reportCall(workload, number, reply, err)
	}

	for number := 1; ; number++ {
		if workload == "overlapping" {
			go call(number)
		} else {
			call(number)
		}

		if elapsed := time.Since(start); os.Args[2] == "idle" && elapsed > 5*time.Second {
			pause = max(30*time.Second-elapsed, time.Second)
		}
		time.Sleep(pause)
	}
}

func consume(workload string, step func(handle func(string)) error) {
	handle := func(number string) { report(workload, "received", number, "") }
	for {
		if err := step(handle); err != nil {
			report(workload, "error", 0, err)
			time.Sleep(250 * time.Millisecond)
		}
	}
}

func reportCall(workload string, number int, reply int64, err error) {
	if err != nil {
		report(workload, "error", number, err)
	} else {
		report(workload, "ok", number, reply)
	}
}

func report(workload, outcome string, number, detail any) {
	fmt.Println("EVENT", time.Now().UnixMilli(), workload, outcome, number, detail)
}
