# Tests with one missing wait each. The argument is the name of one.

proc connect {port} {
    while {[catch {socket 127.0.0.1 $port} channel]} {
        after 100
    }
    fconfigure $channel -translation crlf -buffering line
    return $channel
}

proc start {port args} {
    exec valkey-server --save {} --repl-diskless-sync-delay 0 --port $port {*}$args > /dev/null &
    return [connect $port]
}

# Returns a reply that has one line.
proc ask {channel request} {
    puts $channel $request
    return [gets $channel]
}

proc start_pair {} {
    set primary [start 7001]
    set replica [start 7002 --replicaof 127.0.0.1 7001]
    ask $primary "SET warm 1"
    while {[ask $replica "EXISTS warm"] ne ":1"} {
        after 100
    }
    return [list $primary $replica]
}

proc expect {reply expected message} {
    if {$reply ne $expected} {
        puts "\[err\]: $message"
        exit 1
    }
}

proc promotion {} {
    lassign [start_pair] primary replica
    ask $primary "SET k v"
    after 2
    ask $replica "REPLICAOF NO ONE"
    expect [ask $replica "EXISTS k"] :1 "the new primary lacks the write"
}

proc failover {} {
    lassign [start_pair] primary replica
    ask $primary "WAIT 1 0"
    after 1100
    ask $primary "FAILOVER TO 127.0.0.1 7002 FORCE TIMEOUT 1"
    after 130
    expect [ask $replica "SET k v"] +OK "the replica has not taken over"
}

proc blocked {} {
    set control [start 7001]
    exec valkey-cli -p 7001 BLPOP jobs 0 > /dev/null &
    after 10
    ask $control "RPUSH jobs one"
    expect [ask $control "LLEN jobs"] :0 "no worker has taken the job"
}

[lindex $argv 0]
