# Tests that sleep where they should wait for a server's timer. The argument is the name of one.

proc start {port args} {
    file mkdir $port
    exec valkey-server --save {} --repl-diskless-sync-delay 0 --dir $port --port $port {*}$args \
        > /dev/null &
    while {[catch {socket 127.0.0.1 $port} channel]} {
        after 100
    }
    fconfigure $channel -translation binary -buffering none
    return $channel
}

# Returns a reply that is no array.
proc ask {channel request} {
    puts -nonewline $channel "$request\r\n"
    set line [string trim [gets $channel]]
    if {[regexp {^\$(\d+)$} $line -> length]} {
        return [read $channel [expr {$length + 2}]]
    }
    return $line
}

proc await {channel request expected} {
    while {![string match *$expected* [ask $channel $request]]} {
        after 100
    }
}

proc expect {channel request expected} {
    if {![string match *$expected* [ask $channel $request]]} {
        puts "\[err\]: $request did not return $expected"
        exit 1
    }
}

proc second_shard {} {
    set first [start 7001 --cluster-enabled yes]
    set second [start 7002 --cluster-enabled yes]
    ask $first "CLUSTER ADDSLOTSRANGE 0 8191"
    ask $second "CLUSTER ADDSLOTSRANGE 8192 16383"
    ask $first "CLUSTER MEET 127.0.0.1 7002"
    await $first "CLUSTER INFO" cluster_state:ok

    after 35
    expect $second "SET foo bar" OK
}

proc reconnect {} {
    set primary [start 7001]
    set replica [start 7002 --replicaof 127.0.0.1 7001]
    await $replica "INFO replication" master_link_status:up
    ask $primary "SET warm 1"
    await $replica "GET warm" 1

    # The replica's first attempt to reconnect fails, so it waits for its timer.
    ask $primary "CONFIG SET maxclients 1"
    ask $primary "CLIENT KILL TYPE replica"
    after 300
    ask $primary "CONFIG SET maxclients 100"

    after 690
    expect $replica "INFO replication" master_link_status:up
}

cd /tmp
[lindex $argv 0]
