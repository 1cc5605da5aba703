//! `proto::grpc` and `proto::nacos`: frames, protobuf payloads and JSON bodies that clients send to the gRPC port.
//!
//! * Any stream of bytes gives the same frames or the same error, however it is split into chunks. An incomplete frame
//!   takes no more memory than the bytes that have arrived.
//! * If the generated code (prost) can parse a message and encode it again, the hand-written code reads the same type,
//!   headers and body from the result, unless there are more than [`HEADERS_MAX`] headers. For unusual bytes the two
//!   may differ: prost accepts a map with any wire type, the hand-written code skips it.
//! * Any JSON text parses to an error, or to a message that round-trips, for every message type. Memory usage stays
//!   within a multiple of the text's size.

use bytes::Bytes;
use prost::Message as _;
use proto::grpc::{Frame, FrameDecoder, FrameError, MESSAGE_BYTES_MAX, encode_frame};
use proto::nacos::config::*;
use proto::nacos::naming::*;
use proto::nacos::remote::*;
use proto::nacos::{self, HEADERS_MAX, Message, Payload, PayloadError, wire};

use crate::alloc::assert_memory_limit;
use crate::input::FuzzInput;

/// Maximum memory per byte of JSON. The three bytes `{},` can parse to an instance of about 250 bytes, and a
/// growing list briefly takes three times the memory of its elements.
const JSON_EXPANSION_MAX: usize = 320;

/// Maximum memory per byte of protobuf. An empty header takes two bytes on the wire and four integers in memory, and a
/// growing list briefly takes three times the memory of its elements.
const PAYLOAD_EXPANSION_MAX: usize = 64;

/// Fixed memory allowance on top of the limit that scales with the input size.
const FIXED_OVERHEAD_BYTES: usize = 4 << 10;

/// Checks gRPC framing, payload decoding and JSON parsing with arbitrary bytes.
pub fn check(data: &[u8]) {
    check_frame_stream(data);
    check_payload(data);
    check_json_messages(data);
    check_generated_request(data);
}

fn check_frame_stream(data: &[u8]) {
    // Allow three times the received bytes, since the last chunk stays in memory while it is copied into the message.
    // Also allow the memory reserved for a partial message, which must not depend on the declared length.
    let bound = 3 * data.len() + (64 << 10) + FIXED_OVERHEAD_BYTES;
    let (whole, end) = assert_memory_limit("frames", bound, || split_frames(data, data.len().max(1)));
    let size = 1 + usize::from(data.len() as u8 % 7);
    assert_eq!(split_frames(data, size), (whole.clone(), end), "pieces of {size}");
    for Frame { message, .. } in whole {
        assert!(message.len() <= MESSAGE_BYTES_MAX);
        check_payload(&message);
    }
}

fn split_frames(data: &[u8], size: usize) -> (Vec<Frame>, Option<FrameError>) {
    let mut decoder = FrameDecoder::default();
    let mut frames = Vec::new();
    for piece in data.chunks(size) {
        decoder.push(Bytes::copy_from_slice(piece));
        loop {
            match decoder.next_frame() {
                Ok(Some(frame)) => frames.push(frame),
                Ok(None) => break,
                Err(error) => return (frames, Some(error)),
            }
        }
    }
    (frames, None)
}

fn check_payload(data: &[u8]) {
    let bytes = Bytes::copy_from_slice(data);
    let bound = PAYLOAD_EXPANSION_MAX * data.len() + FIXED_OVERHEAD_BYTES;
    let ours = assert_memory_limit("a payload", bound, || Payload::decode(bytes));
    if let Ok(ours) = &ours {
        // No accessor of a decoded payload may panic.
        let headers = ours
            .headers()
            .filter(|(key, _)| ours.header(key).is_some())
            .count();
        assert!(headers <= HEADERS_MAX);
        check_json_messages(ours.json());
    }
    let Ok(generated) = wire::Payload::decode(data) else {
        return;
    };
    let ours = match Payload::decode(generated.encode_to_vec().into()) {
        Ok(ours) => ours,
        Err(error) => return assert!(matches!(error, PayloadError::TooManyHeaders), "{error}"),
    };
    let metadata = generated.metadata.unwrap_or_default();
    assert_eq!(ours.type_name(), metadata.r#type);
    assert_eq!(ours.client_ip(), metadata.client_ip);
    let headers = ours
        .headers()
        .map(|(key, value)| (key.to_owned(), value.to_owned()));
    assert_eq!(
        headers.collect::<std::collections::BTreeMap<_, _>>(),
        metadata.headers
    );
    assert_eq!(ours.json(), generated.body.unwrap_or_default().value);
}

/// Parses the JSON input as each message type.
fn check_json_messages(text: &[u8]) {
    // A serialized message must round-trip. This is a macro because the two values borrow from different buffers.
    macro_rules! come_back {
        ($($name:ident)*) => {$(
            if let Some(message) = parse_json::<$name<'_>>(text) {
                let payload = encode_checked_payload(&message);
                let again: $name<'_> = payload.read().expect("what is written is read");
                assert_eq!(again, message);
            }
        )*};
    }
    come_back! {
        ServerCheckRequest ConnectionSetupRequest SetupAckRequest HealthCheckRequest ClientDetectionRequest
        ConnectResetRequest PushAckRequest ServerCheckResponse ErrorResponse
        ConfigQueryRequest ConfigPublishRequest ConfigRemoveRequest ConfigBatchListenRequest
        ConfigChangeNotifyRequest ConfigFuzzyWatchRequest ConfigFuzzyWatchSyncRequest
        ConfigFuzzyWatchChangeNotifyRequest ClientConfigMetricRequest ConfigQueryResponse
        ConfigChangeBatchListenResponse
        ServiceQueryRequest SubscribeServiceRequest ServiceListRequest NamingFuzzyWatchRequest
        NamingFuzzyWatchSyncRequest NamingFuzzyWatchChangeNotifyRequest InstanceResponse ServiceListResponse
    }
    // Floating-point values may not round-trip exactly.
    check_serializes::<InstanceRequest<'_>>(text);
    check_serializes::<PersistentInstanceRequest<'_>>(text);
    check_serializes::<BatchInstanceRequest<'_>>(text);
    check_serializes::<NotifySubscriberRequest<'_>>(text);
    check_serializes::<QueryServiceResponse<'_>>(text);
    if let Some(ack) = parse_json::<Ack<'_>>(text) {
        let _ = ack.is_success();
    }
    // The metric values that a client reports can be any JSON, including null.
    drop(parse_json::<ClientConfigMetricResponse<'_>>(text));
}

fn check_serializes<'a, M: Message + serde::Deserialize<'a>>(text: &'a [u8]) {
    if let Some(message) = parse_json::<M>(text) {
        drop(encode_checked_payload(&message));
    }
}

fn parse_json<'a, M: serde::Deserialize<'a>>(text: &'a [u8]) -> Option<M> {
    let bound = JSON_EXPANSION_MAX * text.len() + FIXED_OVERHEAD_BYTES;
    assert_memory_limit("a message", bound, || nacos::read::<M>(text)).ok()
}

fn encode_checked_payload<M: Message>(message: &M) -> Payload {
    let payload = Payload::decode(nacos::encode_payload(message)).expect("what is written is a payload");
    assert_eq!(payload.type_name(), M::TYPE);
    let value = serde_json::from_slice(payload.json()).expect("with JSON in it");
    assert!(!contains_json_null(&value), "{value}");
    payload
}

fn contains_json_null(value: &serde_json::Value) -> bool {
    match value {
        serde_json::Value::Null => true,
        serde_json::Value::Array(items) => items.iter().any(contains_json_null),
        serde_json::Value::Object(fields) => fields.values().any(contains_json_null),
        _ => false,
    }
}

/// Generates a request from the fuzz input, and checks that the server decodes exactly what the client encoded.
fn check_generated_request(data: &[u8]) {
    let mut input = FuzzInput::new(data);
    let headers: Vec<(String, String)> = (0..input.number_below(4))
        .map(|_| (input.read_string(), input.read_string()))
        .collect();
    let headers: Vec<(&str, &str)> = headers.iter().map(|(key, value)| (&**key, &**value)).collect();
    let client_ip = input.read_string();
    let content = String::from_utf8_lossy(input.remaining_bytes());
    let request = ConfigPublishRequest {
        content,
        ..Default::default()
    };
    let framed = nacos::request_frame(&request, &headers, &client_ip);
    let (frames, end) = split_frames(&framed, framed.len());
    assert_eq!((frames.len(), end), (1, None));
    let payload = Payload::decode(frames[0].message.clone()).expect("a payload");
    assert_eq!(payload.client_ip(), client_ip);
    assert_eq!(payload.headers().collect::<Vec<_>>(), headers);
    assert_eq!(
        payload.read::<ConfigPublishRequest<'_>>().expect("a request"),
        request
    );
}

/// Seed inputs: frames, messages and JSON bodies as SDKs send them, and some that no SDK sends.
pub fn seeds() -> Vec<(String, Vec<u8>)> {
    let check = nacos::request_frame(&ServerCheckRequest::default(), &[("AppName", "shop")], "10.0.0.7");
    let query = ConfigQueryRequest {
        data_id: "app.yaml".into(),
        group: "g".into(),
        ..Default::default()
    };
    let query = nacos::request_frame(&query, &[("accessToken", "t"), ("ACCESSTOKEN", "u")], "");
    let mut zipped = check.to_vec();
    zipped[0] = 1;
    let header = b"\x3a\x00".repeat(HEADERS_MAX + 1);
    let texts: [(&str, &str); 8] = [
        (
            "setup",
            r#"{"clientVersion":"Nacos-Java-Client:v3.0.3","tenant":null,"labels":{"source":"sdk","taskId":0},"abilityTable":{"fuzzyWatch":true},"clientAbilities":{"remoteAbility":{}}}"#,
        ),
        (
            "publish",
            r#"{"dataId":"a","group":"g","content":"k: v\n","casMd5":"","additionMap":{"type":"yaml","betaIps":"1.1.1.1"}}"#,
        ),
        (
            "listen",
            r#"{"listen":"true","configListenContexts":[{"dataId":"a","group":"g","tenant":"","md5":null},{},null]}"#,
        ),
        (
            "instance",
            r#"{"type":"registerInstance","serviceName":"s","instance":{"ip":"::1","port":"80","weight":0.5,"metadata":{"a":1}},"instances":[{},{"weight":"2"}]}"#,
        ),
        (
            "service",
            r#"{"serviceInfo":{"name":"s","hosts":[{"ip":"a","healthy":"False"}],"lastRefTime":1,"allIPs":true},"serviceNames":["a"],"count":1}"#,
        ),
        (
            "ack",
            r#"{"requestId":7,"resultCode":"200","success":false,"errorCode":0,"message":"\u0000"}"#,
        ),
        (
            "watch",
            r#"{"groupKeyPattern":"public>>*>>*","receivedGroupKeys":["a+b+c"],"contexts":[{"groupKey":"k","changedType":"ADD_CONFIG"}],"metricsKeys":[{"type":"t"}]}"#,
        ),
        (
            "doubled",
            r#"{"dataId":"a","dataId":null,"\u0064ataId":"b","headers":{"a":"1","a":"2"}}"#,
        ),
    ];
    let mut seeds = vec![
        ("seed-empty".to_owned(), Vec::new()),
        ("seed-two-frames".to_owned(), [&check[..], &query[..]].concat()),
        ("seed-compressed".to_owned(), zipped),
        (
            "seed-huge-length".to_owned(),
            b"\0\x00\xa0\x00\x00begins".to_vec(),
        ),
        ("seed-payload".to_owned(), query[5..].to_vec()),
        (
            "seed-many-headers".to_owned(),
            [b"\x12\x82\x04".as_slice(), &header].concat(),
        ),
        (
            "seed-unknown-fields".to_owned(),
            [b"\x08\x05\x4a\x02hi\x7b\x7c".as_slice(), &query[5..]].concat(),
        ),
        (
            "seed-http".to_owned(),
            encode_frame(b"GET / HTTP/1.1\r\n\r\n").to_vec(),
        ),
    ];
    for (name, text) in texts {
        seeds.push((format!("seed-text-{name}"), text.as_bytes().to_vec()));
    }
    seeds
}
