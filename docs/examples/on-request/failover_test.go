package failover

import (
	"bufio"
	"fmt"
	"net"
	"os"
	"testing"
)

func dial(t *testing.T, address string) net.Conn {
	link, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal("needs --on-request: ", err)
	}
	t.Cleanup(func() { link.Close() })
	return link
}

func expect(t *testing.T, link net.Conn, line, expected string) {
	fmt.Fprintln(link, line)
	if reply, err := bufio.NewReader(link).ReadString('\n'); reply != expected+"\r\n" {
		t.Fatal(reply, err)
	}
}

func rebound(t *testing.T) func(string) {
	link := dial(t, os.Getenv("REBOUND_CONTROL"))
	send := func(line string) { expect(t, link, line, "+OK") }
	send(fmt.Sprintf("TEST %q", t.Name()))
	t.Cleanup(func() { send("RESET") })
	return send
}

func TestCounterSurvives(t *testing.T) {
	send := rebound(t)
	expect(t, dial(t, "db:6379"), "INCR visits", ":1")
	send("FAILOVER crash")
	send("WAIT-RECOVERED")
	expect(t, dial(t, "db:6379"), "INCR visits", ":2")
}
