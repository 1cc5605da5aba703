//! Tests of the JSON messages: the output must suit the strictest SDK, and input from the laxest must be accepted.

use proto::nacos::config::*;
use proto::nacos::naming::*;
use proto::nacos::remote::*;
use proto::nacos::{LIST_ITEMS_MAX, MAP_ENTRIES_MAX, Message, Response, read};
use serde_json::{Value, json};

fn to_json_value<M: Message>(message: &M) -> Value {
    let text = serde_json::to_string(message).expect("messages can be written");
    assert!(
        message.json_size() >= text.len(),
        "{} took {} bytes: {text}",
        M::TYPE,
        text.len()
    );
    serde_json::from_str(&text).expect("and are JSON")
}

/// Checks the success and failure responses of a response type. `own` is the JSON of the fields specific to that type.
fn assert_response_fields<'a, R: Response<'a>>(own: &Value) {
    let with = |mut envelope: Value| {
        let fields = envelope.as_object_mut().expect("an object");
        fields.extend(own.as_object().expect("an object").clone());
        envelope
    };
    assert_eq!(
        to_json_value(&R::ok()),
        with(json!({"resultCode": 200, "errorCode": 0, "success": true})),
        "{}",
        R::TYPE
    );
    assert_eq!(
        to_json_value(&R::failure(400, "why").with_request_id(Some("7".into()))),
        with(
            json!({"resultCode": 500, "errorCode": 400, "success": false, "message": "why", "requestId": "7"})
        ),
        "{}",
        R::TYPE
    );
}

#[test]
fn responses_have_all_scalars_and_no_null() {
    let none = json!({});
    assert_response_fields::<ServerCheckResponse<'_>>(
        &json!({"connectionId": "", "supportAbilityNegotiation": false}),
    );
    assert_response_fields::<SetupAckResponse<'_>>(&none);
    assert_response_fields::<HealthCheckResponse<'_>>(&none);
    assert_response_fields::<ClientDetectionResponse<'_>>(&none);
    assert_response_fields::<ConnectResetResponse<'_>>(&none);
    assert_response_fields::<ErrorResponse<'_>>(&none);
    assert_response_fields::<ConfigQueryResponse<'_>>(&json!({"lastModified": 0, "beta": false}));
    assert_response_fields::<ConfigPublishResponse<'_>>(&none);
    assert_response_fields::<ConfigRemoveResponse<'_>>(&none);
    assert_response_fields::<ConfigChangeBatchListenResponse<'_>>(&json!({"changedConfigs": []}));
    assert_response_fields::<ConfigChangeNotifyResponse<'_>>(&none);
    assert_response_fields::<ConfigFuzzyWatchResponse<'_>>(&none);
    assert_response_fields::<ConfigFuzzyWatchSyncResponse<'_>>(&none);
    assert_response_fields::<ConfigFuzzyWatchChangeNotifyResponse<'_>>(&none);
    assert_response_fields::<ClientConfigMetricResponse<'_>>(&json!({"metrics": {}}));
    assert_response_fields::<InstanceResponse<'_>>(&json!({"type": ""}));
    assert_response_fields::<BatchInstanceResponse<'_>>(&json!({"type": ""}));
    assert_response_fields::<QueryServiceResponse<'_>>(&none);
    assert_response_fields::<SubscribeServiceResponse<'_>>(&none);
    assert_response_fields::<NotifySubscriberResponse<'_>>(&none);
    assert_response_fields::<ServiceListResponse<'_>>(&json!({"count": 0, "serviceNames": []}));
    assert_response_fields::<NamingFuzzyWatchResponse<'_>>(&none);
    assert_response_fields::<NamingFuzzyWatchSyncResponse<'_>>(&none);
    assert_response_fields::<NamingFuzzyWatchChangeNotifyResponse<'_>>(&none);
}

#[test]
fn pushes_always_have_headers_and_module() {
    let push = |module: &str, own: Value| {
        let mut expected = json!({"module": module, "headers": {}});
        let fields = expected.as_object_mut().expect("an object");
        fields.extend(own.as_object().expect("an object").clone());
        expected
    };
    let internal = |own| push("internal", own);
    assert_eq!(
        to_json_value(&SetupAckRequest::default()),
        internal(json!({"abilityTable": {}}))
    );
    assert_eq!(
        to_json_value(&ClientDetectionRequest::default()),
        internal(json!({}))
    );
    assert_eq!(
        to_json_value(&ConnectResetRequest::default()),
        internal(json!({}))
    );
    let config = |own| push("config", own);
    assert_eq!(
        to_json_value(&ConfigChangeNotifyRequest {
            request_id: Some("77".into()),
            ..Default::default()
        }),
        config(json!({"requestId": "77", "dataId": "", "group": "", "tenant": ""}))
    );
    assert_eq!(
        to_json_value(&ConfigFuzzyWatchSyncRequest::default()),
        config(
            json!({"groupKeyPattern": "", "contexts": [], "syncType": "", "totalBatch": 0, "currentBatch": 0})
        )
    );
    assert_eq!(
        to_json_value(&ConfigFuzzyWatchChangeNotifyRequest::default()),
        config(json!({"groupKey": "", "changeType": ""}))
    );
    assert_eq!(
        to_json_value(&ClientConfigMetricRequest::default()),
        config(json!({"metricsKeys": []}))
    );
    let naming = |own| push("naming", own);
    assert_eq!(
        to_json_value(&NamingFuzzyWatchSyncRequest::default()),
        naming(
            json!({"groupKeyPattern": "", "contexts": [], "syncType": "", "totalBatch": 0, "currentBatch": 0})
        )
    );
    assert_eq!(
        to_json_value(&NamingFuzzyWatchChangeNotifyRequest::default()),
        naming(json!({"syncType": "", "serviceKey": "", "changedType": ""}))
    );
    let service = json!({"name": "", "groupName": "", "clusters": "", "cacheMillis": 10000, "hosts": [],
        "lastRefTime": 0, "checksum": "",
        "reachProtectionThreshold": false, "valid": true});
    assert_eq!(
        to_json_value(&NotifySubscriberRequest::default()),
        naming(json!({"serviceInfo": service}))
    );
}

#[test]
fn instance_has_all_fields_and_decimal_weight() {
    let host = Instance {
        ip: "10.0.0.1".into(),
        port: 80,
        ..Default::default()
    };
    let response = QueryServiceResponse {
        service_info: Some(ServiceInfo {
            hosts: vec![host],
            ..Default::default()
        }),
        ..Response::ok()
    };
    let text = serde_json::to_string(&response).expect("messages can be written");
    let hosts = r#""hosts":[{"instanceId":"","ip":"10.0.0.1","port":80,"weight":1.0,"healthy":true,"enabled":true,"ephemeral":true,"clusterName":"DEFAULT","serviceName":"","metadata":{},"instanceHeartBeatInterval":5000,"instanceHeartBeatTimeOut":15000,"ipDeleteTimeout":30000,"instanceIdGenerator":"simple"}]"#;
    assert!(text.contains(hosts), "{text}");
}

#[test]
fn responses_match_protocol_samples_exactly() {
    let response = ConfigQueryResponse {
        content: Some("a=1".into()),
        md5: Some("3872c9ae3f427af0be0ead09d07ae2cf".into()),
        content_type: Some("properties".into()),
        encrypted_data_key: Some("".into()),
        last_modified: 1_763_802_000_123,
        ..ConfigQueryResponse::ok().with_request_id(Some("12".into()))
    };
    assert_eq!(
        serde_json::to_string(&response).expect("messages can be written"),
        r#"{"resultCode":200,"errorCode":0,"success":true,"requestId":"12","content":"a=1","md5":"3872c9ae3f427af0be0ead09d07ae2cf","contentType":"properties","encryptedDataKey":"","lastModified":1763802000123,"beta":false}"#
    );
    let key = ConfigKey {
        group: "DEFAULT_GROUP".into(),
        data_id: "app.yaml".into(),
        tenant: "".into(),
    };
    let response = ConfigChangeBatchListenResponse {
        changed_configs: vec![key],
        ..Response::ok()
    };
    assert_eq!(
        serde_json::to_string(&response).expect("messages can be written"),
        r#"{"resultCode":200,"errorCode":0,"success":true,"changedConfigs":[{"group":"DEFAULT_GROUP","dataId":"app.yaml","tenant":""}]}"#
    );
}

#[test]
fn null_and_missing_fields_keep_defaults() {
    let request: ConfigBatchListenRequest<'_> =
        read(br#"{"listen":null,"configListenContexts":null}"#).expect("read");
    assert_eq!(request, ConfigBatchListenRequest::default());
    assert!(request.listen);
    let request: ServiceListRequest<'_> =
        read(br#"{"pageNo":null,"requestId":null,"headers":null}"#).expect("read");
    assert_eq!(request, ServiceListRequest::default());
    assert_eq!((request.page_no, request.page_size), (1, 20));
    let request: InstanceRequest<'_> =
        read(br#"{"instance":{"ip":"::1","weight":null,"metadata":null,"healthy":null}}"#).expect("read");
    assert_eq!(
        request.instance,
        Instance {
            ip: "::1".into(),
            ..Default::default()
        }
    );
    let request: ConfigBatchListenRequest<'_> =
        read(br#"{"configListenContexts":[{"dataId":"d","md5":null},null]}"#).expect("read");
    let named = ListenContext {
        data_id: "d".into(),
        ..Default::default()
    };
    assert_eq!(request.config_listen_contexts, [named, ListenContext::default()]);
    let setup: ConnectionSetupRequest<'_> = read(br#"{"abilityTable":null}"#).expect("read");
    assert_eq!(setup.ability_table, None);
    let setup: ConnectionSetupRequest<'_> = read(br#"{"abilityTable":{}}"#).expect("read");
    assert!(setup.ability_table.is_some());
}

#[test]
fn numbers_booleans_and_strings_are_coerced() {
    let instance = |json: &str| {
        let request = format!(r#"{{"instance":{json}}}"#);
        let request: InstanceRequest<'_> = read(request.as_bytes()).expect("read");
        let Instance {
            port,
            weight,
            healthy,
            enabled,
            ..
        } = request.instance;
        (port, weight, healthy, enabled)
    };
    assert_eq!(
        instance(r#"{"port":"80","weight":"0.5","healthy":"False","enabled":0}"#),
        (80, 0.5, false, false)
    );
    assert_eq!(
        instance(r#"{"port":80.0,"weight":2,"healthy":1,"enabled":"1"}"#),
        (80, 2.0, true, true)
    );
    assert_eq!(
        instance(r#"{"port":"","weight":"","healthy":"","enabled":"true"}"#),
        (0, 1.0, true, true)
    );
    let setup: ConnectionSetupRequest<'_> =
        read(br#"{"labels":{"taskId":0,"tls.enable":false,"n":null,"f":1.5},"requestId":12}"#).expect("read");
    assert_eq!(setup.labels["taskId"], "0");
    assert_eq!(setup.labels["tls.enable"], "false");
    assert_eq!(setup.labels["n"], "");
    assert_eq!(setup.labels["f"], "1.5");
    assert_eq!(setup.request_id.as_deref(), Some("12"));
}

#[test]
fn unknown_fields_are_skipped_and_last_duplicate_wins() {
    let request: ConfigQueryRequest<'_> = read(
        br#" {"x":{"deep":[1,{}]},"dataId":"a","dataId":"b","module":7,"\u0067roup":"g","tenant":"t\n"} "#,
    )
    .expect("read");
    let ConfigQueryRequest {
        data_id,
        group,
        tenant,
        ..
    } = request;
    assert_eq!((&*data_id, &*group, &*tenant), ("b", "g", "t\n"));
    assert!(
        matches!(data_id, std::borrow::Cow::Borrowed(_)),
        "text without escapes is not copied"
    );
    assert!(matches!(tenant, std::borrow::Cow::Owned(_)));
}

#[test]
fn ack_success_depends_only_on_result_code() {
    let success = |json: &str| read::<Ack<'_>>(json.as_bytes()).expect("read").is_success();
    assert!(success(
        r#"{"requestId":"1","resultCode":200,"success":false,"errorCode":5}"#
    ));
    assert!(success(r#"{"resultCode":"200"}"#));
    assert!(!success(r#"{"requestId":"1","success":true}"#));
    assert!(!success(r#"{"requestId":"1","resultCode":500}"#));
}

#[test]
fn invalid_values_are_rejected() {
    for body in [
        "",
        "  ",
        "[]",
        "null",
        "\"{}\"",
        "{",
        "{}{}",
        r#"{"dataId":{}}"#,
        r#"{"notify":"perhaps"}"#,
        r#"{"headers":[]}"#,
    ] {
        assert!(read::<ConfigQueryRequest<'_>>(body.as_bytes()).is_err(), "{body}");
    }
    for port in ["4294967296", "\"x\"", "1e300", "[]", "18446744073709551615"] {
        let body = format!(r#"{{"instance":{{"port":{port}}}}}"#);
        assert!(read::<InstanceRequest<'_>>(body.as_bytes()).is_err(), "{body}");
    }
    for weight in ["\"NaN\"", "\"inf\"", "1e999", "{}"] {
        let body = format!(r#"{{"instance":{{"weight":{weight}}}}}"#);
        assert!(read::<InstanceRequest<'_>>(body.as_bytes()).is_err(), "{body}");
    }
}

#[test]
fn list_and_map_limits_are_enforced() {
    let list = |items: usize| {
        let body = format!(r#"{{"receivedGroupKeys":[{}]}}"#, vec!["\"\""; items].join(","));
        read::<ConfigFuzzyWatchRequest<'_>>(body.as_bytes()).is_ok()
    };
    assert!(list(LIST_ITEMS_MAX));
    assert!(!list(LIST_ITEMS_MAX + 1));
    let map = |entries: usize| {
        let entries: Vec<_> = (0..entries).map(|key| format!(r#""{key}":"""#)).collect();
        let body = format!(r#"{{"labels":{{{}}}}}"#, entries.join(","));
        read::<ConnectionSetupRequest<'_>>(body.as_bytes()).is_ok()
    };
    assert!(map(MAP_ENTRIES_MAX));
    assert!(!map(MAP_ENTRIES_MAX + 1));
}

#[test]
fn messages_round_trip() {
    let request = ConfigPublishRequest {
        request_id: Some("3".into()),
        headers: [("a".into(), "b".into())].into(),
        data_id: "d\"\u{e9}".into(),
        group: "g".into(),
        tenant: "t".into(),
        content: "line\nline\t\u{1f600}\0".into(),
        cas_md5: Some("0".repeat(32).into()),
        addition_map: [("type".into(), "yaml".into())].into(),
    };
    let text = serde_json::to_vec(&request).expect("messages can be written");
    assert_eq!(read::<ConfigPublishRequest<'_>>(&text).expect("read"), request);
    let request = BatchInstanceRequest {
        kind: "batchRegisterInstance".into(),
        instances: vec![
            Instance {
                port: 65_535,
                weight: 0.25,
                enabled: false,
                ..Default::default()
            };
            2
        ],
        ..Default::default()
    };
    let text = serde_json::to_vec(&request).expect("messages can be written");
    assert_eq!(read::<BatchInstanceRequest<'_>>(&text).expect("read"), request);
}
