// Package application is shared by the Go examples: it issues commands, and prints what it saw.
package application

import (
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

// Run calls set and get in turn until the time is up. No two commands are the same.
func Run(set, get func(key string) error) {
	length, err := time.ParseDuration(Setting("SECONDS") + "s")
	if err != nil {
		log.Fatal(err)
	}
	served, errors := 0, map[string]int{}
	// An outage lasts from the issue of a command until one of the same kind is served.
	var outage time.Duration
	var waitingSince [2]time.Time
	commands := [2]func(string) error{set, get}
	due := time.Now()
	for number, end := 0, due.Add(length); time.Now().Before(end); number++ {
		since := &waitingSince[number%2]
		if since.IsZero() {
			*since = time.Now()
		}
		err := commands[number%2](fmt.Sprintf("key:%d", number/2))
		outage = max(outage, time.Since(*since))
		if err != nil {
			errors[codeOf(err)]++
		} else {
			served++
			*since = time.Time{}
		}
		// Short delays are made up for.
		if time.Since(due) >= 10*interval {
			due = time.Now()
		}
		due = due.Add(interval)
		time.Sleep(time.Until(due))
	}
	tally := map[string]any{"served": served, "errors": errors, "outage_ms": outage.Milliseconds()}
	if err := json.NewEncoder(os.Stdout).Encode(tally); err != nil {
		log.Fatal(err)
	}
}
