//! Tests of streams and epoll instances.

use super::*;

fn connection() -> (OpenFileTable, FileId) {
    let mut files = OpenFileTable::new(Ipv4Addr::new(192, 0, 2, 1), FileId(0));
    let listener = files.create(EmulatedFileKind::Socket);
    files
        .bind(listener, "0.0.0.0:6379".parse().unwrap())
        .unwrap();
    files.listen(listener, 511).unwrap();
    let socket = files
        .queue_incoming(6379, Ipv4Addr::new(192, 0, 2, 2))
        .unwrap();
    files.output.clear();
    (files, socket)
}

#[test]
fn a_full_window_blocks_the_writer_until_the_peer_reads() {
    let (mut files, socket) = connection();
    assert_eq!(
        files.write(socket, &vec![0; SOCKET_WINDOW + 9]),
        Ok(SOCKET_WINDOW)
    );
    assert_eq!(files.write(socket, b"more"), Err(Errno::AGAIN));
    assert_eq!(files.poll(socket, WRITABLE), 0);
    files.acknowledge(socket, 3);
    assert_eq!(files.poll(socket, WRITABLE), WRITABLE);
    assert_eq!(files.write(socket, b"more"), Ok(3));
}

#[test]
fn writes_are_merged_only_with_nodelay() {
    let (mut files, socket) = connection();
    for (bytes, nodelay) in [(b"a", false), (b"b", false), (b"c", true), (b"d", true)] {
        files.get(socket).nodelay = nodelay;
        files.write(socket, bytes).unwrap();
    }
    let wrote = |(bytes, nodelay): (&str, bool)| KernelOutput::Wrote {
        socket,
        bytes: bytes.into(),
        nodelay,
    };
    assert_eq!(
        files.output,
        [("a", false), ("b", false), ("cd", true)].map(wrote)
    );
}

#[test]
fn a_split_message_takes_two_reads() {
    let (mut files, socket) = connection();
    files.receive(socket, b"+PONG\r\n", Some(2));
    assert_eq!(files.read(socket, 99).unwrap(), b"+P");
    assert_eq!(files.read(socket, 99).unwrap(), b"ONG\r\n");
    assert_eq!(files.read(socket, 99), Err(Errno::AGAIN));
}

#[test]
fn queued_data_comes_before_a_reset() {
    let (mut files, socket) = connection();
    files.receive(socket, b"last", None);
    files.fail(socket, Errno::CONNRESET);
    assert_eq!(files.read(socket, 99).unwrap(), b"last");
    assert_eq!(files.read(socket, 99), Err(Errno::CONNRESET));
}

#[test]
fn only_the_first_write_to_a_closed_peer_succeeds() {
    let (mut files, socket) = connection();
    files.finish(socket);
    assert_eq!(files.read(socket, 99).unwrap(), b"");
    assert_eq!(files.write(socket, b"a"), Ok(1));
    assert_eq!(files.write(socket, b"b"), Err(Errno::PIPE));
}

#[test]
fn a_pipe_ends_when_its_last_writer_closes() {
    let (mut files, _) = connection();
    let [reader, writer] = files.create_pipe();
    files.get(writer).references += 1;
    assert_eq!(
        files.write(writer, &vec![1; PIPE_WINDOW * 2]),
        Ok(PIPE_WINDOW)
    );
    assert_eq!(files.read(reader, usize::MAX).unwrap().len(), PIPE_WINDOW);
    files.release(writer);
    assert_eq!(files.read(reader, 1), Err(Errno::AGAIN));
    files.release(writer);
    assert_eq!(files.read(reader, 1).unwrap(), b"");
    assert_eq!(files.output, []);
}

#[test]
fn epoll_is_level_triggered_and_keeps_the_order_of_arrival() {
    let (mut files, one) = connection();
    let two = files.queue_incoming(6379, Ipv4Addr::LOCALHOST).unwrap();
    let epoll = files.create(EmulatedFileKind::Epoll(EmulatedEpoll::default()));
    files.watch(epoll, 40, one, Some((READABLE, 0)));
    files.watch(epoll, 41, two, Some((READABLE, 0)));
    let ready = |files: &mut OpenFileTable| -> Vec<u32> {
        let mut events = Vec::new();
        files.list_events(epoll, &mut events);
        events.iter().map(|(fd, _)| *fd).collect()
    };
    assert!(ready(&mut files).is_empty());
    files.receive(two, b"x", None);
    files.receive(one, b"x", None);
    assert_eq!(ready(&mut files), [41, 40]);
    files.read(two, 1).unwrap();
    assert_eq!(ready(&mut files), [40]);
    files.release(one);
    assert!(!files.has_events(epoll));
}
