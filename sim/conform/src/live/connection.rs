//! A client's connection to a real server, along a path that may be slow or held.

use std::net::Ipv4Addr;
use std::rc::Rc;

use rebound_net::{Closing, ConnectFailure, HostId, Note as NetNote};
use rebound_sim::client::Input;
use rebound_sim::trace::Event;
use tokio::net::TcpStream;
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};

use super::carry::{collect, hand_over, write_all};
use super::clients::{Clients, Place, conn_id};
use super::stage::Stage;
use rebound_host::resp::Decoder;

/// Runs a client's connection along its emulated path to the process at `port` on host `to`.
pub async fn connect(
    clients: Rc<Clients>,
    stage: Rc<Stage>,
    place: Place,
    (to, port): (HostId, u16),
    mut said: UnboundedReceiver<Vec<u8>>,
) {
    let (id, slot, number) = place;
    let ends = (stage.plan.client_host(id), to);
    let road = stage.road(ends);
    let [forward, backward] = road.lanes();
    road.shake_hands().await;
    let stream = if stage.paths.refuses(to) {
        None
    } else {
        TcpStream::connect((Ipv4Addr::LOCALHOST, port)).await.ok()
    };
    let Some(stream) = stream else {
        let why = ConnectFailure::Refused;
        stage.record(
            stage.now(),
            Event::Net(NetNote::ConnectFailed {
                from: ends.0,
                to: ends.1,
                why,
            }),
        );
        clients.over(place, Input::ConnectFailed(slot, why));
        return;
    };
    // Disable Nagle's algorithm, so that each write is sent at once.
    let _ = stream.set_nodelay(true);
    let held = stage.paths.open(ends.0, ends.1);
    let event = Event::Net(NetNote::Connected {
        conn: conn_id(number),
        from: ends.0,
        to: ends.1,
    });
    stage.record(stage.now(), event);
    clients.open(place);
    let (outwards, sent) = unbounded_channel();
    let (inwards, heard) = unbounded_channel();
    let says = async {
        while let Some(bytes) = said.recv().await {
            if outwards.send(forward.send(bytes, ())).is_err() {
                return;
            }
        }
    };
    let goes = hand_over(forward, sent, async |parcel, _| {
        write_all(&stream, &parcel.bytes).await
    });
    let comes = collect(backward, (Vec::new(), &stream), inwards, async |_| ());
    let mut decoder = Decoder::default();
    let hears = hand_over(backward, heard, async |parcel, _| {
        decoder.push(&parcel.bytes);
        hear(&clients, &stage, place, &mut decoder);
        Ok(())
    });
    let talk = async { tokio::join!(says, goes) };
    let listen = async { tokio::join!(comes, hears) };
    let how = tokio::select! {
        biased;
        () = held.reset.notified() => Closing::Reset,
        _ = listen => Closing::Fin,
        // The client has dropped the connection, or a write has failed.
        _ = talk => Closing::Reset,
    };
    drop(held);
    if how == Closing::Reset {
        let _ = stream.set_zero_linger();
        // The reset reaches each end after that direction's latency.
        let server = async {
            forward.pass().await;
            drop(stream);
        };
        let client = async {
            backward.pass().await;
            clients.over(place, Input::Closed(slot, how));
        };
        tokio::join!(server, client);
    } else {
        clients.over(place, Input::Closed(slot, how));
    }
}

/// Passes each complete reply to the client.
fn hear(clients: &Rc<Clients>, stage: &Stage, place: Place, decoder: &mut Decoder) {
    loop {
        match decoder.next_frame() {
            Ok(Some(reply)) => clients.reply(place, &reply),
            Ok(None) => return,
            Err(why) => {
                stage.fail(format!("a server answers a client: {why}"));
                return;
            }
        }
    }
}
