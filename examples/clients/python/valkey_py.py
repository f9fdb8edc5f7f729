"""valkey-py in a failover of `rebound serve`."""

import argparse
import functools
import random
import time

import valkey

from application import HOST, MODE, PORT, SERVICE, address, run, sentinels

NAME = "valkey-py"


def declare_capability(connection):
    """Does what the option `client_capa_redirect` does, which is not in release 6.2.0."""
    connection.on_connect()
    connection.send_command("CLIENT", "CAPA", "redirect")
    connection.read_response()


@functools.cache
def node(host, port):
    return valkey.Valkey(
        host, port, client_name=NAME, valkey_connect_func=declare_capability
    )


class Follower(valkey.commands.CoreCommands):
    """Follows up to ten redirects per command, and waits longer each time."""

    def __init__(self, primary):
        self.primary = primary

    def execute_command(self, *words, **options):
        for attempt in range(10):
            try:
                return self.primary.execute_command(*words, **options)
            except valkey.ResponseError as error:
                code, _, target = str(error).partition(" ")
                if code != "REDIRECT":
                    raise
                time.sleep(random.uniform(0, min(0.01 * 2**attempt, 1)))
                self.primary = node(*address(target))
        return self.primary.execute_command(*words, **options)


def connect(follow):
    if MODE == "cluster":
        return valkey.ValkeyCluster(HOST, PORT, client_name=NAME)
    if MODE == "sentinel":
        sentinel = valkey.Sentinel(sentinels(), sentinel_kwargs={"client_name": NAME})
        return sentinel.master_for(SERVICE, client_name=NAME)
    return Follower(node(HOST, PORT)) if follow else node(HOST, PORT)


parser = argparse.ArgumentParser(description=__doc__)
parser.add_argument("--follow", action="store_true", help="follow redirects of standalone servers")
parser.add_argument("--reads", action="store_true", help="only read, which no pause holds up")
arguments = parser.parse_args()
run(connect(arguments.follow), writes=not arguments.reads)
