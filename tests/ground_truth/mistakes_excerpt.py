"""Compares the `exchange` of a finding with the program's own log."""

from mistakes_log import Dial, Request, WireLog

# The seconds by which the program's clock differs from the time of an event on its socket.
TOLERANCE = 0.002
DIAL_OUTCOMES = {
    "connected": ("connected",),
    "refused": ("ConnectionRefusedError",),
    "timed-out": ("TimeoutError",),
    "pending": ("TimeoutError", "waiting"),
}


def is_quotation(quoted: dict, request: Request) -> bool:
    words = request.words[:1] if request.words[0] == "AUTH" else request.words
    if quoted["request"].removesuffix("…").split() != words:
        return False

    reply = quoted.get("reply")
    if request.reply is None or reply is None:
        # A reply can arrive after the program has stopped waiting for it.
        return request.reply is None
    if request.reply[0] in "+-:":
        return reply == request.reply
    if reply.startswith("an array of "):
        return request.reply == f"*{reply.split()[-1]}"
    return all(value.lstrip("+:") in reply for value in request.values) and (bool(request.values) or "nil" in reply)


def find_alike(first: Dial | Request, until: float, log: WireLog) -> list[Dial | Request]:
    """Returns the events from `first` on that had its server, its command and its outcome."""
    if isinstance(first, Dial):
        dials = log.dials_between(first.at, until)
        return [dial for dial in dials if dial.address == first.address and dial.outcome == first.outcome]

    def kind(request: Request) -> tuple:
        error = (request.reply or "-").split() if (request.reply or "-")[0] == "-" else [""]
        return request.dial.address, request.batch, request.words[0], error[0], error[-1]

    return [request for request in log.requests if first.at <= request.at <= until and kind(request) == kind(first)]


def read_requests(entry: dict, dial: Dial, log: WireLog) -> list[Request]:
    """Returns the requests of the log that an entry quotes, or nothing if it misquotes one."""
    quoted = entry["event"]["requests"]["quoted"]
    since = entry["at_ns"] / 1e9 - TOLERANCE
    own = [request for request in log.requests if request.dial is dial and request.at >= since]

    # The tolerance may cover a few earlier requests.
    for start in range(sum(request.at <= since + 2 * TOLERANCE for request in own)):
        requests = own[start : start + len(quoted)]
        if len(requests) == len(quoted) and all(map(is_quotation, quoted, requests)):
            return requests
    return []


def read_excerpt(excerpt: dict, log: WireLog) -> tuple[list[Dial | Request], list[str]]:
    """Returns the events of the log that the excerpt quotes or counts, and its differences from the log."""
    events: list[Dial | Request] = []
    problems = []
    for entry in excerpt["entries"]:
        dial = log.dials[str(entry["connection"] + 1)]
        if "dial" in entry["event"]:
            is_right = dial.outcome in DIAL_OUTCOMES[entry["event"]["dial"]]
            found = [dial] if is_right and abs(dial.at - entry["at_ns"] / 1e9) < TOLERANCE else []
        elif "requests" in entry["event"]:
            found = read_requests(entry, dial, log)
        else:
            continue
        events += found

        if not found:
            problems.append(f"the log lacks {entry}")
        elif entry["times"] > 1:
            until = entry["last_at_ns"] / 1e9 + TOLERANCE
            repetitions = [find_alike(event, until, log) for event in found]
            events += [event for alike in repetitions for event in alike]
            # The rarest part of a transaction tells its repetitions from those of other entries.
            if (count := min(map(len, repetitions))) != entry["times"]:
                problems.append(f"the log has {count} of {entry}")

    sequel = excerpt["sequel"]
    later = log.data_requests(sequel["since_ns"] / 1e9 + TOLERANCE, log.end)
    at_most = log.data_requests(sequel["since_ns"] / 1e9 - TOLERANCE, log.end)
    if not len(later) <= sequel["requests"] <= len(at_most):
        problems.append(f"{len(later)} requests follow, but: {sequel}")
    return events, problems
