// An identity provider with mutable users and groups, and a round-robin proxy.
import { createServer, request } from 'node:http';
import Provider from '../../../target/oidc-provider/node_modules/oidc-provider/lib/index.js';

export const SECRET = 'secret-of-rnacos';

/** Audience of the tokens that programs may use. */
export const AUDIENCE = 'urn:rnacos';

const listen = (server, port) => new Promise((resolve, reject) => server.once('error', reject).listen(port, '127.0.0.1', resolve));

/** Closes a server and its connections. */
export const close = server =>
  new Promise(resolve => {
    server.close(resolve);
    server.closeAllConnections();
  });

/** Differs from the nodes' host, so that the browser treats the provider as cross-site. */
const HOST = 'localhost';

export class People {
  /** Groups by name; the test changes them. */
  groups = new Map();

  /** `callbacks`: the allowed redirect URIs. */
  async start(callbacks, port = 0) {
    this.server = createServer((...both) => this.handler(...both));
    await listen(this.server, port);
    this.port = this.server.address().port;
    this.issuer = `http://${HOST}:${this.port}`;
    const provider = new Provider(this.issuer, this.configuration(callbacks));
    // The library's warnings only apply to production use.
    provider.on('server_error', (_, error) => console.error('oidc-provider:', error));
    this.handler = provider.callback();
  }

  stop() {
    return close(this.server);
  }

  configuration(callbacks) {
    const server = { scope: '', audience: AUDIENCE, accessTokenFormat: 'jwt', accessTokenTTL: 600 };
    return {
      clients: [
        { client_id: 'rnacos', client_secret: SECRET, redirect_uris: callbacks },
        { client_id: 'shop-ci', client_secret: SECRET, redirect_uris: [], response_types: [], grant_types: ['client_credentials'] },
      ],
      scopes: ['openid', 'profile', 'email'],
      claims: { openid: ['sub'], profile: ['preferred_username', 'name', 'groups'] },
      cookies: { keys: ['only-for-tests'] },
      features: {
        clientCredentials: { enabled: true },
        resourceIndicators: { enabled: true, getResourceServerInfo: () => server },
      },
      pkce: { required: () => true },
      findAccount: (_, id) => ({
        accountId: id,
        claims: () => ({ sub: id, preferred_username: id, name: `Name of ${id}`, ...(this.groups.has(id) && { groups: this.groups.get(id) }) }),
      }),
    };
  }

  /** A token for the program `shop-ci`. */
  async programToken() {
    const body = new URLSearchParams({ grant_type: 'client_credentials', resource: AUDIENCE });
    const authorization = `Basic ${Buffer.from(`shop-ci:${SECRET}`).toString('base64')}`;
    const answer = await fetch(`${this.issuer}/token`, { method: 'POST', headers: { authorization }, body });
    return (await answer.json()).access_token;
  }
}

/** One address for several nodes. `nodes` is filled later, and a test can set `before`, which each request waits for. */
export async function startProxy() {
  const proxy = { nodes: [], before: async () => {} };
  let turn = 0;
  const server = createServer(async (incoming, answer) => {
    const { method, url, headers } = incoming;
    await proxy.before(url);
    const { hostname, port } = new URL(proxy.nodes[turn++ % proxy.nodes.length].address);
    const forwarded = request({ hostname, port, method, path: url, headers }, given => {
      answer.writeHead(given.statusCode, given.rawHeaders);
      given.pipe(answer);
    });
    forwarded.on('error', () => answer.destroy());
    incoming.pipe(forwarded);
  });
  await listen(server, 0);
  return Object.assign(proxy, { server, address: `http://127.0.0.1:${server.address().port}` });
}
