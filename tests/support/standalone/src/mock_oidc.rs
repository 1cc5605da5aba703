//! A mock OIDC identity provider. It signs with Ed25519, and has one user and one application at a time.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};
use std::sync::{Arc, Mutex};

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use base64::prelude::BASE64_STANDARD;
use rcgen::{KeyPair, PKCS_ED25519, SigningKey as _};
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

pub const CLIENT_ID: &str = "rnacos";
pub const CLIENT_SECRET: &str = "secret of rnacos";

/// The redirect URL after a login.
pub const CALLBACK_URL: &str = "http://nacos.example.com/v3/auth/oidc/callback";

/// How the provider handles requests.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ProviderBehavior {
    /// Responds normally.
    #[default]
    Normal,
    /// Accepts requests and never responds.
    Hangs,
    /// Responds with a 10 MB body.
    LargeResponse,
}

#[derive(Debug)]
struct ProviderState {
    issuer: String,
    key: Mutex<(String, KeyPair)>,
    /// Claims of the ID token.
    claims: Mutex<Value>,
    /// Response of the UserInfo endpoint.
    info: Mutex<Value>,
    /// Response overrides, by path.
    replaced: Mutex<HashMap<String, (u16, Value)>>,
    behavior: Mutex<ProviderBehavior>,
    /// Nonce, challenge and redirect URL by authorization code.
    codes: Mutex<HashMap<String, [String; 3]>>,
    key_requests: AtomicUsize,
}

/// A running mock OIDC provider.
#[derive(Debug)]
pub struct MockOidcProvider {
    pub address: SocketAddr,
    shared: Arc<ProviderState>,
    connections: JoinSet<()>,
}

impl MockOidcProvider {
    /// Starts a provider with a user, whose `sub` is `id-1`.
    pub async fn start() -> MockOidcProvider {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
        let address = listener.local_addr().expect("an address");
        let shared = Arc::new(ProviderState {
            issuer: format!("http://{address}"),
            key: Mutex::new(("one".to_owned(), generate_signing_key())),
            claims: Mutex::new(json!({"preferred_username": "Ann", "name": "Ann Example"})),
            info: Mutex::new(json!({"sub": "id-1"})),
            replaced: Mutex::default(),
            behavior: Mutex::default(),
            codes: Mutex::default(),
            key_requests: AtomicUsize::default(),
        });
        let (mut connections, here) = (JoinSet::new(), Arc::clone(&shared));
        connections.spawn(async move {
            let mut open = JoinSet::new();
            while let Ok((socket, _)) = listener.accept().await {
                let shared = Arc::clone(&here);
                open.spawn(async move {
                    // The client may close the connection at any time.
                    let _ended = serve(socket, &shared).await;
                });
            }
        });
        MockOidcProvider {
            address,
            shared,
            connections,
        }
    }

    pub fn issuer(&self) -> &str {
        &self.shared.issuer
    }

    pub async fn stop(mut self) {
        self.connections.shutdown().await;
    }

    /// Sets ID token claims in addition to the required ones, which they may override.
    pub fn set_claims(&self, claims: Value) {
        *self.shared.claims.lock().unwrap() = claims;
    }

    pub fn set_user_info(&self, info: Value) {
        *self.shared.info.lock().unwrap() = info;
    }

    /// Overrides the response for a path from now on.
    pub fn override_response(&self, path: &str, status: u16, body: Value) {
        self.shared
            .replaced
            .lock()
            .unwrap()
            .insert(path.to_owned(), (status, body));
    }

    pub fn set_behavior(&self, mood: ProviderBehavior) {
        *self.shared.behavior.lock().unwrap() = mood;
    }

    /// Signs with a new key from now on.
    pub fn rotate_signing_key(&self, id: &str) {
        *self.shared.key.lock().unwrap() = (id.to_owned(), generate_signing_key());
    }

    pub fn key_request_count(&self) -> usize {
        self.shared.key_requests.load(SeqCst)
    }

    pub fn public_key(&self) -> Vec<u8> {
        self.shared.key.lock().unwrap().1.public_key_raw().to_vec()
    }

    /// Simulates a user logging in at this authorization URL. Returns the parameters of the redirect.
    pub fn log_in(&self, url: &str) -> HashMap<String, String> {
        let (page, query) = url.split_once('?').expect("parameters");
        assert_eq!(page, format!("{}/authorize", self.issuer()));
        let given: HashMap<String, String> = form_urlencoded::parse(query.as_bytes()).into_owned().collect();
        assert_eq!(given["client_id"], CLIENT_ID);
        assert_eq!(
            (&*given["response_type"], &*given["code_challenge_method"]),
            ("code", "S256")
        );
        let mut codes = self.shared.codes.lock().unwrap();
        let code = format!("code-{}", codes.len());
        let kept = ["nonce", "code_challenge", "redirect_uri"].map(|name| given[name].clone());
        codes.insert(code.clone(), kept);
        let back = [
            ("code", code),
            ("state", given["state"].clone()),
            ("iss", self.issuer().to_owned()),
        ];
        back.map(|(name, value)| (name.to_owned(), value)).into()
    }

    /// Returns an access token for an application, with these claims in addition to the required ones, which they may
    /// override. It identifies a user only if they include `sub`.
    pub fn issue_access_token(&self, mut claims: Value) -> String {
        if claims.get("sub").is_none() {
            claims["sub"] = Value::Null;
        }
        self.shared.sign(claims)
    }
}

impl ProviderState {
    /// Merges the claims that every token needs with `more`.
    fn with_required_claims(&self, more: Value) -> Value {
        let now_s = unix_time_secs();
        let mut claims =
            json!({"iss": self.issuer, "sub": "id-1", "aud": CLIENT_ID, "iat": now_s, "exp": now_s + 300});
        let Value::Object(more) = more else {
            panic!("claims are an object")
        };
        claims.as_object_mut().expect("an object").extend(more);
        claims
    }

    fn sign(&self, claims: Value) -> String {
        let (id, key) = &*self.key.lock().unwrap();
        let header = json!({"alg": "EdDSA", "kid": id});
        sign(&header, &self.with_required_claims(claims), |text| {
            key.sign(text).expect("a signature")
        })
    }

    fn handle_request(&self, path: &str, head: &str, body: &str) -> (u16, Value) {
        if let Some(response) = self.replaced.lock().unwrap().get(path) {
            return response.clone();
        }
        match path {
            "/.well-known/openid-configuration" => {
                let at = |path: &str| format!("{}{path}", self.issuer);
                let description = json!({
                    "issuer": self.issuer,
                    "authorization_endpoint": at("/authorize"),
                    "token_endpoint": at("/token"),
                    "userinfo_endpoint": at("/userinfo"),
                    "jwks_uri": at("/keys"),
                    "end_session_endpoint": at("/logout"),
                });
                (200, description)
            }
            "/keys" => {
                self.key_requests.fetch_add(1, SeqCst);
                let (id, key) = &*self.key.lock().unwrap();
                let x = URL_SAFE_NO_PAD.encode(key.public_key_raw());
                (
                    200,
                    json!({"keys": [{"kty": "OKP", "crv": "Ed25519", "kid": id, "x": x}]}),
                )
            }
            "/token" => self.exchange_code(head, body),
            "/userinfo" if head.contains("Bearer access") => (200, self.info.lock().unwrap().clone()),
            _ => (404, json!({})),
        }
    }

    fn exchange_code(&self, head: &str, body: &str) -> (u16, Value) {
        let login = BASE64_STANDARD.encode(format!("{CLIENT_ID}:{}", CLIENT_SECRET.replace(' ', "+")));
        if !head.contains(&format!("Basic {login}")) {
            return (401, json!({"error": "invalid_client"}));
        }
        let given: HashMap<String, String> = form_urlencoded::parse(body.as_bytes()).into_owned().collect();
        let kept = self.codes.lock().unwrap().remove(&given["code"]);
        let Some([nonce, challenge, redirect_url]) = kept else {
            return (400, json!({"error": "invalid_grant"}));
        };
        let shown = URL_SAFE_NO_PAD.encode(Sha256::digest(&given["code_verifier"]));
        if shown != challenge || given["redirect_uri"] != redirect_url {
            return (400, json!({"error": "invalid_grant"}));
        }
        let mut claims = json!({"nonce": nonce});
        let more = self.claims.lock().unwrap().clone();
        let Value::Object(more) = more else {
            panic!("claims are an object")
        };
        claims.as_object_mut().expect("an object").extend(more);
        (
            200,
            json!({"access_token": "access", "id_token": self.sign(claims)}),
        )
    }
}

/// Builds a token with an arbitrary header and signature.
pub fn sign(header: &Value, claims: &Value, signature: impl Fn(&[u8]) -> Vec<u8>) -> String {
    let part = |value: &Value| URL_SAFE_NO_PAD.encode(value.to_string());
    let text = format!("{}.{}", part(header), part(claims));
    let signature = URL_SAFE_NO_PAD.encode(signature(text.as_bytes()));
    format!("{text}.{signature}")
}

pub fn unix_time_secs() -> u64 {
    u64::try_from(engine::clock::wall_ms() / 1_000).expect("a clock after 1970")
}

fn generate_signing_key() -> KeyPair {
    KeyPair::generate_for(&PKCS_ED25519).expect("a key")
}

async fn serve(mut socket: TcpStream, shared: &ProviderState) -> std::io::Result<()> {
    let mut request = Vec::new();
    let (head, body) = loop {
        if socket.read_buf(&mut request).await? == 0 {
            return Ok(());
        }
        let text = String::from_utf8_lossy(&request);
        let Some((head, body)) = text.split_once("\r\n\r\n") else {
            continue;
        };
        let length = head.lines().find_map(|line| {
            let (name, value) = line.split_once(':')?;
            name.eq_ignore_ascii_case("content-length")
                .then(|| value.trim().parse::<usize>().ok())?
        });
        if body.len() >= length.unwrap_or(0) {
            break (head.to_owned(), body.to_owned());
        }
    };
    let mood = *shared.behavior.lock().unwrap();
    let path = head.split(' ').nth(1).unwrap_or_default();
    let (status, response) = match mood {
        ProviderBehavior::Normal => {
            let (status, response) = shared.handle_request(path, &head, &body);
            (status, response.to_string())
        }
        ProviderBehavior::Hangs => std::future::pending().await,
        ProviderBehavior::LargeResponse => (200, " ".repeat(10_000_000)),
    };
    let length = response.len();
    let head = format!("HTTP/1.1 {status} x\r\ncontent-length: {length}\r\nconnection: close\r\n\r\n");
    socket.write_all(head.as_bytes()).await?;
    socket.write_all(response.as_bytes()).await
}
