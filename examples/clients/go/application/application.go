// Package application is shared by the Go examples: it issues commands, reports them and checks the replies.
package application

import (
	"cmp"
	"encoding/json"
	"fmt"
	"log"
	"net"
	"os"
	"regexp"
	"strings"
	"time"
)

const interval = 10 * time.Millisecond

// Rebound's code for an error whose message matches. The first match counts.
var codes = []struct {
	code    string
	message *regexp.Regexp
}{
	{"REDIRECT", regexp.MustCompile("REDIRECT|MOVED")},
	{"READONLY", regexp.MustCompile("READONLY")},
	{"CLUSTERDOWN", regexp.MustCompile("CLUSTERDOWN")},
	{"LOADING", regexp.MustCompile("LOADING")},
	{"UNREACHABLE", regexp.MustCompile("dial tcp|no valkey node")},
	{"TIMEOUT", regexp.MustCompile("timeout|deadline")},
	{"DISCONNECTED", regexp.MustCompile("EOF|reset|broken pipe|clos")},
}

func codeOf(err error) string {
	for _, entry := range codes {
		if entry.message.MatchString(err.Error()) {
			return entry.code
		}
	}
	return err.Error()
}

// Setting returns the value of REBOUND_<name>, and exits if it is not set.
func Setting(name string) string {
	value, isSet := os.LookupEnv("REBOUND_" + name)
	if !isSet {
		log.Fatalf("REBOUND_%s is not set: expected to be started by `rebound serve`", name)
	}
	return value
}

// Node returns the address of the node to start at.
func Node() string {
	return net.JoinHostPort(Setting("HOST"), Setting("PORT"))
}

// Sentinels returns the addresses of the Sentinels.
func Sentinels() []string {
	return strings.Split(Setting("SENTINELS"), ",")
}

// Run calls set and get in turn until the time is up. No two commands are the same. Each key is
// its own value, and get returns "" for a missing key.
func Run(set, get func(key string) (string, error)) {
	length, err := time.ParseDuration(Setting("SECONDS") + "s")
	if err != nil {
		log.Fatal(err)
	}
	path := cmp.Or(os.Getenv("REBOUND_CALLS"), os.DevNull)
	calls, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		log.Fatal(err)
	}
	note := func(line map[string]any) {
		if err := json.NewEncoder(calls).Encode(line); err != nil {
			log.Fatal(err)
		}
	}
	due := time.Now()
	for number, end := 0, due.Add(length); time.Now().Before(end); number++ {
		key := fmt.Sprintf("key:%d", number/2)
		kind, command, expected := "write", set, "OK"
		if number%2 == 1 {
			kind, command, expected = "read", get, key
		}
		note(map[string]any{"call": number, "kind": kind, "key": key})
		if reply, err := command(key); err != nil {
			note(map[string]any{"call": number, "error": codeOf(err)})
		} else if reply == expected || reply == "" {
			note(map[string]any{"call": number, "ok": true})
		} else {
			log.Fatalf("a %s of %s returned %q", kind, key, reply)
		}
		// Short delays are made up for.
		if time.Since(due) >= 10*interval {
			due = time.Now()
		}
		due = due.Add(interval)
		time.Sleep(time.Until(due))
	}
}
