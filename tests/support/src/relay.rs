//! A TCP relay that can hold back what is sent to its target.

use std::io::{self, Read as _, Write as _};
use std::net::{Ipv4Addr, Shutdown, SocketAddr, TcpListener, TcpStream};
use std::sync::{Arc, Condvar, Mutex};
use std::thread;

/// The number of bytes that may still pass, over all connections.
#[derive(Default)]
struct Budget {
    bytes: Mutex<usize>,
    raised: Condvar,
}

/// Its threads end with the test process.
pub struct Relay {
    listener: TcpListener,
    budget: Arc<Budget>,
}

impl Relay {
    /// Opens the port of a relay without a limit. Connections wait for [`Relay::forward_to`].
    pub fn bind() -> Relay {
        let relay = Relay {
            listener: TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("a port"),
            budget: Arc::default(),
        };
        relay.allow_bytes(usize::MAX);
        relay
    }

    pub fn address(&self) -> SocketAddr {
        self.listener.local_addr().expect("an address")
    }

    /// Forwards all connections to a port on this machine.
    pub fn forward_to(&self, port: u16) {
        let listener = self.listener.try_clone().expect("a listener");
        let budget = Arc::clone(&self.budget);
        thread::spawn(move || {
            for client in listener.incoming().flatten() {
                let budget = Arc::clone(&budget);
                // A failure closes the connection, which is how the client learns of it.
                thread::spawn(move || forward(client, port, &budget));
            }
        });
    }

    /// Lets this many more bytes reach the target, and holds back the rest. Responses always pass.
    pub fn allow_bytes(&self, bytes: usize) {
        *self.budget.bytes.lock().expect("no panic") = bytes;
        self.budget.raised.notify_all();
    }

    /// Whether the bytes of [`Relay::allow_bytes`] have all passed.
    pub fn is_holding(&self) -> bool {
        *self.budget.bytes.lock().expect("no panic") == 0
    }
}

fn forward(mut client: TcpStream, port: u16, budget: &Budget) -> io::Result<()> {
    let mut target = TcpStream::connect((Ipv4Addr::LOCALHOST, port))?;
    target.set_nodelay(true)?;
    client.set_nodelay(true)?;
    let mut responses = target.try_clone()?;
    let mut back = client.try_clone()?;
    thread::spawn(move || io::copy(&mut responses, &mut back).and(back.shutdown(Shutdown::Both)));
    let mut buffer = [0; 16 << 10];
    loop {
        let length = client.read(&mut buffer)?;
        if length == 0 {
            return target.shutdown(Shutdown::Both);
        }
        let bytes = budget.bytes.lock().expect("no panic");
        let mut bytes = budget
            .raised
            .wait_while(bytes, |bytes| *bytes == 0)
            .expect("no panic");
        *bytes = bytes.saturating_sub(length);
        drop(bytes);
        target.write_all(&buffer[..length])?;
    }
}
