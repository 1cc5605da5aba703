//! A blocking gRPC client whose frames the test controls. It reads, and responds to pings, only when it is asked to.

use std::io::{Read as _, Write as _};
use std::net::{Ipv4Addr, TcpStream};

use harness::frames::{
    ACK, DATA, END_STREAM, GOAWAY, HEADERS, SETTINGS, SETTINGS_ACK, STREAM_PATH, UNARY_PATH, encode_data,
    encode_headers, encode_http2_frame, encode_message, encode_preface,
};
use serde_json::{Value, json};
use support::wait::{TEST_TIMEOUT, wait_until_blocking};

const PING: u8 = 6;
/// Flow control never stops the server, so only a full socket does.
const WINDOW_BYTES: u32 = 1 << 30;
const INITIAL_WINDOW_SIZE: [u8; 2] = [0, 4];

pub(crate) struct RawClient {
    socket: TcpStream,
    last_stream: u32,
}

impl RawClient {
    /// Connects, and waits until the server has registered the client.
    pub(crate) fn register(port: u16) -> RawClient {
        let socket = TcpStream::connect((Ipv4Addr::LOCALHOST, port)).expect("a connection");
        socket.set_nodelay(true).expect("an option");
        socket.set_read_timeout(Some(TEST_TIMEOUT)).expect("a timeout");
        let mut client = RawClient {
            socket,
            last_stream: 1,
        };

        let window = [&INITIAL_WINDOW_SIZE[..], &WINDOW_BYTES.to_be_bytes()].concat();
        let setup = encode_message("ConnectionSetupRequest", b"{}", false);
        client.send(&encode_preface(Some(WINDOW_BYTES)));
        client.send(&encode_http2_frame(SETTINGS, 0, 0, &window));
        client.send(&encode_headers(1, STREAM_PATH, &[], false));
        client.send(&encode_data(1, &setup, false));
        wait_until_blocking("the registration", || {
            client.call("HealthCheckRequest", &json!({}))
        });
        client
    }

    pub(crate) fn send(&mut self, frames: &[u8]) {
        self.socket.write_all(frames).expect("it is sent");
    }

    /// Returns the ID of a new stream, and its headers.
    pub(crate) fn encode_call_headers(&mut self) -> (u32, Vec<u8>) {
        self.last_stream += 2;
        (
            self.last_stream,
            encode_headers(self.last_stream, UNARY_PATH, &[], false),
        )
    }

    /// Returns the ID of a new stream, and the frames of its request.
    pub(crate) fn encode_call(&mut self, kind: &str, body: &Value, ends_stream: bool) -> (u32, Vec<u8>) {
        let (stream, mut frames) = self.encode_call_headers();
        let message = encode_message(kind, body.to_string().as_bytes(), false);
        frames.extend(encode_data(stream, &message, ends_stream));
        (stream, frames)
    }

    /// Sends a request without waiting for the response. Returns the ID of its stream.
    pub(crate) fn start_call(&mut self, kind: &str, body: &Value) -> u32 {
        let (stream, frames) = self.encode_call(kind, body, true);
        self.send(&frames);
        stream
    }

    /// Returns whether the request has succeeded.
    pub(crate) fn call(&mut self, kind: &str, body: &Value) -> bool {
        let stream = self.start_call(kind, body);
        self.read_response(stream).contains("\"resultCode\":200")
    }

    /// Reads up to the end of a stream, and returns its data.
    pub(crate) fn read_response(&mut self, wanted: u32) -> String {
        let mut response = Vec::new();
        loop {
            let frame = self.read_frame();
            match frame.kind {
                DATA if frame.stream == wanted => response.extend(frame.payload),
                HEADERS if frame.stream == wanted && frame.flags & END_STREAM != 0 => {
                    return String::from_utf8_lossy(&response).into_owned();
                }
                SETTINGS if frame.flags & ACK == 0 => self.send(&SETTINGS_ACK),
                PING if frame.flags & ACK == 0 => {
                    self.send(&encode_http2_frame(PING, ACK, 0, &frame.payload))
                }
                GOAWAY => assert_eq!(frame.payload[4..8], [0; 4], "the server reports an error"),
                _ => {}
            }
        }
    }

    /// Reads up to the server's next ping, and does not respond to it.
    pub(crate) fn read_until_ping(&mut self) {
        while self.read_frame().kind != PING {}
    }

    fn read_frame(&mut self) -> Frame {
        let mut head = [0; 9];
        self.socket.read_exact(&mut head).expect("a frame");
        let mut payload = vec![0; u32::from_be_bytes([0, head[0], head[1], head[2]]) as usize];
        self.socket.read_exact(&mut payload).expect("its payload");
        Frame {
            kind: head[3],
            flags: head[4],
            stream: u32::from_be_bytes([head[5], head[6], head[7], head[8]]),
            payload,
        }
    }
}

struct Frame {
    kind: u8,
    flags: u8,
    stream: u32,
    payload: Vec<u8>,
}
