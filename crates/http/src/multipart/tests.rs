//! Multipart forms as sent by common programs, invalid ones, and random ones.

use super::*;

type Fields = Result<Vec<(String, String)>, FormError>;

fn parse_fields(content_type: &str, body: &[u8]) -> Fields {
    let content_type = content_type.parse().expect("a header value");
    let form = MultipartForm::parse(&content_type, Bytes::copy_from_slice(body))?;
    Ok(form
        .fields
        .into_iter()
        .map(|field| (field.name, field.value))
        .collect())
}

fn expected_fields(pairs: &[(&str, &str)]) -> Fields {
    let owned = |(name, value): &(&str, &str)| ((*name).to_owned(), (*value).to_owned());
    Ok(pairs.iter().map(owned).collect())
}

/// Bodies as sent by common programs, and the fields that they contain.
#[test]
fn bodies_of_common_clients_are_parsed() {
    let curl = "--------------------------d74496d66958873e\r\nContent-Disposition: form-data; name=\"dataId\"\r\n\r\n\
        a.yaml\r\n--------------------------d74496d66958873e\r\nContent-Disposition: form-data; name=\"content\"; \
        filename=\"a;b \\\"c\\\".yaml\"\r\nContent-Type: application/octet-stream\r\n\r\nk: v\r\n\r\n--- \r\n名: 值\n\r\n\
        --------------------------d74496d66958873e--\r\n";
    assert_eq!(
        parse_fields(
            "multipart/form-data; boundary=------------------------d74496d66958873e",
            curl.as_bytes()
        ),
        expected_fields(&[("dataId", "a.yaml"), ("content", "k: v\r\n\r\n--- \r\n名: 值\n")])
    );
    let power_shell = "--5b1\r\nContent-Type: text/plain; charset=utf-8\r\nContent-Disposition: form-data; name=group\
        \r\n\r\ng\r\n--5b1 \t\r\ncontent-disposition:form-data;filename=x;name=content\r\n\r\n\r\n--5b1--\r\n";
    assert_eq!(
        parse_fields("Multipart/Form-Data; boundary=\"5b1\"", power_shell.as_bytes()),
        expected_fields(&[("group", "g"), ("content", "")])
    );
    let preamble = "This is a multipart message.\r\n--b\r\nContent-Disposition: form-data; name=\"a\\\"b\"\r\n\r\n\
        1\r\n--c\r\n--b--and an epilogue\r\n--b\r\n";
    assert_eq!(
        parse_fields(
            "multipart/form-data; charset=UTF-8; boundary=b",
            preamble.as_bytes()
        ),
        expected_fields(&[("a\"b", "1\r\n--c")])
    );
    let java = "--===17===\r\nContent-Disposition: form-data; name=\"a\"\r\n\r\n1\r\n--===17===--\r\n";
    assert_eq!(
        parse_fields("multipart/form-data; boundary====17===", java.as_bytes()),
        expected_fields(&[("a", "1")])
    );
    assert_eq!(
        parse_fields("multipart/form-data; boundary=b", b"--b--\r\n"),
        expected_fields(&[])
    );
}

fn parse_single_part(headers: &str, value: &[u8]) -> Fields {
    let head = format!("--b\r\nContent-Disposition: form-data; name=content\r\n{headers}\r\n");
    parse_fields(
        "multipart/form-data; boundary=b",
        &[head.as_bytes(), value, b"\r\n--b--"].concat(),
    )
}

#[test]
fn part_may_specify_charset() {
    let value =
        |headers: &str, value: &[u8]| parse_single_part(headers, value).map(|mut all| all.remove(0).1);
    let gbk = [0xd6, 0xd0];
    assert_eq!(
        value("Content-Type: text/plain; charset=GBK\r\n", &gbk),
        Ok("中".to_owned())
    );
    assert_eq!(
        value(
            "content-type: text/plain; charset=\"utf-16\"\r\n",
            b"\xff\xfek\0=\0v\0"
        ),
        Ok("k=v".to_owned())
    );
    assert_eq!(
        value("Content-Type: text/plain\r\n", "值".as_bytes()),
        Ok("值".to_owned())
    );
    // Text in UTF-8 is not changed, as in an ordinary form.
    assert_eq!(value("", "\u{feff}k".as_bytes()), Ok("\u{feff}k".to_owned()));
    let wrong = Err(FormError::Charset("content".to_owned()));
    assert_eq!(value("", &gbk), wrong);
    assert_eq!(
        value("Content-Type: text/plain; charset=klingon\r\n", b"k"),
        wrong
    );
    assert_eq!(
        value("Content-Type: text/plain; charset=GBK\r\n", b"\xff\xff"),
        wrong
    );
    assert_eq!(
        value("Content-Transfer-Encoding: base64\r\n", b"aw=="),
        Err(FormError::TransferEncoding("content".to_owned()))
    );
    assert_eq!(
        value("Content-Transfer-Encoding: Binary\r\n", b"k"),
        Ok("k".to_owned())
    );
}

#[test]
fn file_is_decoded_like_any_text_file() {
    let parse_file = |content: &[u8]| {
        // The file name is in GBK.
        let head = b"--b\r\nContent-Disposition: form-data; name=content; filename=\"\xd6\xd0\"\r\n\r\n";
        parse_fields(
            "multipart/form-data; boundary=b",
            &[head, content, b"\r\n--b--"].concat(),
        )
    };
    for content in [&b"k=v"[..], b"\xef\xbb\xbfk=v", b"\xff\xfek\0=\0v\0"] {
        assert_eq!(parse_file(content), expected_fields(&[("content", "k=v")]));
    }
    assert_eq!(
        parse_file(b"k\0=\0v\0"),
        Err(FormError::Charset("content".to_owned()))
    );
}

#[test]
fn file_with_nul_character_is_rejected_in_any_charset() {
    for charset in ["utf-8", "gbk"] {
        let body = format!(
            "--b\r\nContent-Disposition: form-data; name=content; filename=a\r\n\
             Content-Type: text/plain; charset={charset}\r\n\r\ntimeout=5000\nb\0\r\n--b--"
        );
        assert_eq!(
            parse_fields("multipart/form-data; boundary=b", body.as_bytes()),
            Err(FormError::Charset("content".to_owned())),
            "{charset}"
        );
    }
}

#[tokio::test]
async fn file_is_extracted_for_any_chunking() {
    let head = b"--xyz\r\nContent-Disposition: form-data; name=\"policy\"\r\n\r\nSKIP\r\n--xyz\r\n\
        Content-Disposition: form-data; name=\"file\"; filename=\"a.zip\"\r\n\r\n";
    let tail = b"\r\n--xyz\r\nContent-Disposition: form-data; name=\"namespaceId\"\r\n\r\ndev\r\n--xyz--\r\n";
    let content_type = HeaderValue::from_static("multipart/form-data; boundary=xyz");
    for file in [
        &b""[..],
        b"PK\x03\x04 zip",
        b"\r\n--xy",
        b"\r\n\r\n--xy",
        &[b'-'; 200],
    ] {
        let body = [head, file, tail].concat();
        for size in 1..body.len() {
            let chunks = stream::iter(body.chunks(size)).then(async |chunk| {
                tokio::task::yield_now().await;
                Bytes::copy_from_slice(chunk)
            });
            let mut reader = FormReader::new(&content_type, chunks).expect("a boundary");
            let part = reader.read_until_file().await.expect("a form").expect("a file");
            assert_eq!(
                part.bytes().await.expect("its content"),
                file,
                "in chunks of {size}"
            );

            let form = reader.finish(None).await.expect("a form");
            let values = Vec::from_iter(form.fields.iter().map(|field| &field.value));
            assert_eq!(values, ["SKIP", "dev"], "in chunks of {size}");
        }
    }
}

#[test]
fn malformed_bodies_are_rejected() {
    let kind = "multipart/form-data; boundary=b";
    let part = "--b\r\nContent-Disposition: form-data; name=a\r\n\r\n1";
    for (content_type, body, broken) in [
        ("multipart/form-data", part, FormError::NoBoundary),
        ("multipart/form-data; boundary=", part, FormError::NoBoundary),
        ("multipart/form-data; boundary=\"\"", part, FormError::NoBoundary),
        (kind, "", FormError::Unfinished),
        (kind, "a=1", FormError::Unfinished),
        (kind, part, FormError::Unfinished),
        (kind, "--b\r\n\r\n1\r\n--b--", FormError::Unfinished),
        (
            kind,
            "--b\r\nContent-Disposition: form-data\r\n\r\n1\r\n--b--",
            FormError::NoName,
        ),
        (
            kind,
            "--b\r\nContent-Disposition: form-data; name=a\r\n--b--",
            FormError::Unfinished,
        ),
    ] {
        assert_eq!(
            parse_fields(content_type, body.as_bytes()),
            Err(broken),
            "{content_type} {body:?}"
        );
    }
}

/// Correctly encoded values are parsed unchanged. Corrupted input yields fields or an error, but never a panic.
#[test]
fn parts_round_trip_and_corruption_does_not_panic() {
    let mut state = 0x9e37_79b9_7f4a_7c15_u64;
    let mut random = |below: usize| {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        usize::try_from(state >> 33).expect("31 bits") % below
    };
    // Field values are built from fragments of the multipart delimiter, so that they resemble it.
    let pieces = [
        "\r\n", "--", "--b", "\r\n--", "b", ";", "\"", "=", "名", "a", "\r", "\n", " ",
    ];
    for _ in 0..2_000 {
        let mut text = |max: usize| {
            (0..random(max))
                .map(|_| pieces[random(pieces.len())])
                .collect::<String>()
        };
        let written: Vec<_> = (0..4).map(|at| (format!("f{at}"), text(12))).collect();
        let mut body = text(3).into_bytes();
        body.extend_from_slice(b"\r\n");
        for (name, value) in &written {
            let part = format!("--b-1\r\nContent-Disposition: form-data; name=\"{name}\"\r\n\r\n{value}\r\n");
            body.extend_from_slice(part.as_bytes());
        }
        body.extend_from_slice(b"--b-1--\r\n");
        let kind = "multipart/form-data; boundary=b-1";
        assert_eq!(parse_fields(kind, &body), Ok(written));
        for _ in 0..4 {
            if body.is_empty() {
                break;
            }
            let at = random(body.len());
            match random(3) {
                0 => drop(body.remove(at)),
                1 => body[at] = b"\r\n-b;\"="[random(7)],
                _ => body.truncate(at + 1),
            }
            drop(parse_fields(kind, &body));
        }
    }
}
