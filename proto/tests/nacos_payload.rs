//! Byte-level tests of the envelope and the gRPC framing.

use bytes::Bytes;
use prost::Message as _;
use proto::grpc::{FrameDecoder, FrameError, MESSAGE_BYTES_MAX, PREFIX_BYTES, encode_frame};
use proto::nacos::{self, HEADERS_MAX, Payload, PayloadError, Response, config, naming, remote, wire};

/// The expected encoding of a health check, derived from the protobuf field numbers alone.
const GOLDEN_HEALTH_CHECK_BYTES: &[u8] = b"\x12\x25\
    \x1a\x12HealthCheckRequest\
    \x3a\x06\x0a\x01a\x12\x01b\
    \x42\x071.2.3.4\
    \x1a\x04\x12\x02{}";

fn decode(bytes: &[u8]) -> Result<Payload, PayloadError> {
    Payload::decode(Bytes::copy_from_slice(bytes))
}

#[test]
fn golden_bytes_are_read() {
    let payload = decode(GOLDEN_HEALTH_CHECK_BYTES).expect("a payload");
    assert_eq!(payload.type_name(), "HealthCheckRequest");
    assert_eq!(payload.client_ip(), "1.2.3.4");
    assert_eq!(payload.headers().collect::<Vec<_>>(), [("a", "b")]);
    assert_eq!(payload.header("A"), Some("b"));
    assert_eq!(payload.header("c"), None);
    assert_eq!(payload.json(), b"{}");
}

#[test]
fn golden_bytes_are_written() {
    let response = remote::HealthCheckResponse {
        request_id: Some("1".into()),
        ..Response::ok()
    };
    let json = br#"{"resultCode":200,"errorCode":0,"success":true,"requestId":"1"}"#;
    assert_eq!(json.len(), 0x3f);
    let golden = [
        b"\x12\x15\x1a\x13HealthCheckResponse\x1a\x41\x12\x3f".as_slice(),
        json,
    ]
    .concat();
    assert_eq!(nacos::encode_payload(&response), golden);
    let framed = [b"\0\0\0\0\x5a".as_slice(), &golden].concat();
    assert_eq!(nacos::frame(&response), framed);
}

#[test]
fn encoding_is_compatible_with_generated_code() {
    let request = config::ConfigQueryRequest {
        data_id: "app.yaml".into(),
        ..Default::default()
    };
    let headers = [("AppName", "shop"), ("accessToken", &"x".repeat(300)), ("", "")];
    let frame = nacos::request_frame(&request, &headers, "10.0.0.7");
    let generated = wire::Payload::decode(frame.slice(PREFIX_BYTES..)).expect("prost reads it");
    let metadata = generated.metadata.clone().expect("metadata");
    assert_eq!(metadata.r#type, "ConfigQueryRequest");
    assert_eq!(metadata.client_ip, "10.0.0.7");
    assert_eq!(metadata.headers.len(), 3);
    assert_eq!(metadata.headers["AppName"], "shop");

    let payload = decode(&generated.encode_to_vec()).expect("what prost writes is read");
    assert_eq!(payload.type_name(), "ConfigQueryRequest");
    assert_eq!(payload.header("accesstoken"), Some("x".repeat(300).as_str()));
    let again: config::ConfigQueryRequest<'_> = payload.read().expect("its body");
    assert_eq!(again, request);
}

/// Encoding uses one allocation. The length prefixes of a body take one to four bytes, and every size must be
/// encoded correctly.
#[test]
fn every_body_length_round_trips() {
    for length in [
        0, 1, 20, 100, 127, 128, 129, 200, 16_000, 16_383, 16_384, 16_500, 2_097_152, 3_000_000,
    ] {
        let content = "c".repeat(length);
        let response = config::ConfigQueryResponse {
            content: Some(content.as_str().into()),
            ..Default::default()
        };
        let framed = nacos::frame(&response);
        assert_eq!(
            framed.len() - PREFIX_BYTES,
            nacos::encode_payload(&response).len()
        );
        let mut decoder = FrameDecoder::default();
        decoder.push(framed);
        let frame = decoder.next_frame().expect("a frame").expect("whole");
        assert!(!frame.compressed);
        assert!(decoder.is_at_message_boundary());
        let payload = Payload::decode(frame.message).expect("a payload");
        let read: config::ConfigQueryResponse<'_> = payload.read().expect("an answer");
        assert_eq!(read.content.as_deref(), Some(content.as_str()), "length {length}");
    }
}

/// Content for many clients is rendered once. Inserting it must give the same bytes as encoding the entire message, at
/// any length.
#[test]
fn prerendered_field_is_inserted_verbatim() {
    let bare = naming::QueryServiceResponse::ok().with_request_id(Some("7".into()));
    for hosts in [0, 1, 2, 50, 500] {
        let service = naming::ServiceInfo {
            name: "shop".into(),
            hosts: vec![naming::Instance::default(); hosts],
            ..naming::ServiceInfo::default()
        };
        let json = Bytes::from(serde_json::to_vec(&service).expect("JSON"));
        let whole = nacos::frame(&naming::QueryServiceResponse {
            service_info: Some(service),
            ..bare.clone()
        });
        assert_eq!(
            nacos::frame_with_rendered_field(&bare, "serviceInfo", &json),
            whole
        );
        let pieces = nacos::encode_chunks_with_shared_json(&bare, "serviceInfo", json.clone());
        assert_eq!(pieces.concat(), whole);
        assert!(std::ptr::eq(&*pieces[1], &*json), "shared, not copied");
    }
}

#[test]
fn unknown_fields_are_skipped_and_missing_ones_are_empty() {
    // Field 1 is a varint, field 9 a string, field 15 a group start and end, field 5 eight bytes.
    let mut bytes = b"\x08\x05\x4a\x02hi\x7b\x7c\x29\0\0\0\0\0\0\0\0".to_vec();
    let payload = decode(&bytes).expect("nothing known is a payload, too");
    assert_eq!(
        (payload.type_name(), payload.client_ip(), payload.json()),
        ("", "", &b""[..])
    );
    bytes.extend_from_slice(GOLDEN_HEALTH_CHECK_BYTES);
    assert_eq!(
        decode(&bytes).expect("a payload").type_name(),
        "HealthCheckRequest"
    );
    // The type URL of an `Any` is never interpreted.
    assert_eq!(
        decode(b"\x1a\x06\x0a\x02\xff\xff\x12\x00")
            .expect("a payload")
            .json(),
        b""
    );
}

#[test]
fn last_duplicate_header_wins() {
    let payload = decode(b"\x12\x10\x3a\x06\x0a\x01a\x12\x01b\x3a\x06\x0a\x01A\x12\x01c").expect("a payload");
    assert_eq!(payload.header("a"), Some("c"));
}

#[test]
fn invalid_payloads_are_rejected() {
    assert!(matches!(
        decode(b"\x12\x05\x1a"),
        Err(PayloadError::Truncated { length: 5, left: 1 })
    ));
    assert!(matches!(
        decode(b"\x12\x04\x1a\x02\xff\xff"),
        Err(PayloadError::InvalidUtf8)
    ));
    assert!(matches!(
        decode(b"\x12\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff"),
        Err(PayloadError::Protobuf(_))
    ));
    assert!(matches!(
        decode(b"GET / HTTP/1.1\r\n"),
        Err(PayloadError::Protobuf(_) | PayloadError::Truncated { .. })
    ));
    let headers = b"\x3a\x00".repeat(HEADERS_MAX + 1);
    let mut bytes = vec![0x12, 0x82, 0x04];
    bytes.extend_from_slice(&headers);
    assert!(matches!(decode(&bytes), Err(PayloadError::TooManyHeaders)));
}

#[test]
fn frames_decode_at_any_chunk_boundary() {
    let messages: [&[u8]; 4] = [b"", b"one", &[7; 300], b"x"];
    let stream: Vec<u8> = messages
        .iter()
        .flat_map(|message| encode_frame(message))
        .collect();
    for size in 1..=stream.len() {
        let mut decoder = FrameDecoder::default();
        let mut cut = Vec::new();
        for chunk in stream.chunks(size) {
            decoder.push(Bytes::copy_from_slice(chunk));
            while let Some(frame) = decoder.next_frame().expect("frames") {
                cut.push(frame.message);
            }
        }
        assert_eq!(cut, messages, "chunks of {size}");
        assert!(decoder.is_at_message_boundary());
    }
}

#[test]
fn chunks_can_accumulate_before_decoding() {
    let mut decoder = FrameDecoder::default();
    for piece in [b"\0\0\0\0".as_slice(), b"\x02a", b"b\x01\0\0", b"\0\0"] {
        decoder.push(Bytes::from_static(piece));
    }
    let first = decoder.next_frame().expect("a frame").expect("whole");
    assert_eq!((first.compressed, first.message.as_ref()), (false, &b"ab"[..]));
    let second = decoder.next_frame().expect("a frame").expect("whole");
    assert_eq!((second.compressed, second.message.as_ref()), (true, &b""[..]));
    assert_eq!(decoder.next_frame(), Ok(None));
}

#[test]
fn single_chunk_frame_is_not_copied() {
    let whole = encode_frame(&[7; 300]);
    let mut decoder = FrameDecoder::default();
    decoder.push(whole.clone());
    let cut = decoder.next_frame().expect("a frame").expect("whole").message;
    assert_eq!(cut.as_ptr(), whole[PREFIX_BYTES..].as_ptr());
    let payload = Payload::decode(Bytes::from_static(GOLDEN_HEALTH_CHECK_BYTES)).expect("a payload");
    assert_eq!(
        payload.json().as_ptr(),
        GOLDEN_HEALTH_CHECK_BYTES[GOLDEN_HEALTH_CHECK_BYTES.len() - 2..].as_ptr()
    );
}

#[test]
fn error_is_sticky_and_stops_buffering() {
    let mut decoder = FrameDecoder::default();
    decoder.push(Bytes::from_static(b"GET / HTTP/1.1"));
    assert_eq!(decoder.next_frame(), Err(FrameError::Flag(b'G')));
    decoder.push(encode_frame(b"good"));
    assert_eq!(decoder.next_frame(), Err(FrameError::Flag(b'G')));
    assert!(!decoder.is_at_message_boundary());
}

#[test]
fn message_limit_is_exactly_ten_mebibytes() {
    let limit = MESSAGE_BYTES_MAX;
    let mut decoder = FrameDecoder::default();
    decoder.push(Bytes::from_static(&[0, 0x00, 0xa0, 0x00, 0x00]));
    assert_eq!(decoder.next_frame(), Ok(None));
    let mut decoder = FrameDecoder::default();
    decoder.push(Bytes::from_static(&[0, 0x00, 0xa0, 0x00, 0x01]));
    assert_eq!(
        decoder.next_frame(),
        Err(FrameError::TooLong {
            length: limit + 1,
            limit
        })
    );
}
