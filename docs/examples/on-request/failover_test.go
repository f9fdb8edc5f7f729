package failover

import (
	"bufio"
	"fmt"
	"net"
	"os"
	"testing"
)

func rebound(t *testing.T) func(string) {
	link, err := net.Dial("tcp", os.Getenv("REBOUND_CONTROL"))
	if err != nil {
		t.Fatal("needs --on-request: ", err)
	}
	send := func(line string) {
		fmt.Fprintln(link, line)
		if reply, err := bufio.NewReader(link).ReadString('\n'); reply != "+OK\r\n" {
			t.Fatal(reply, err)
		}
	}
	send(fmt.Sprintf("TEST %q", t.Name()))
	t.Cleanup(func() { defer link.Close(); send("RESET") })
	return send
}

func TestNameFollowsPrimary(t *testing.T) {
	send := rebound(t)
	before, _ := net.LookupHost("db")
	send("FAILOVER crash")
	send("WAIT-RECOVERED")
	if after, _ := net.LookupHost("db"); after[0] == before[0] {
		t.Error("db still leads to", after)
	}
}
