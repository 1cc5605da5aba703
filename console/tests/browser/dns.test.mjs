// The name of a service in DNS, or why it has none.
import assert from 'node:assert/strict';
import { createServer } from 'node:net';
import { test } from 'node:test';
import { fits, go, isAccessible, setUp, shoot, visit } from './server.mjs';

const probe = createServer();
await new Promise(resolve => probe.listen(0, '127.0.0.1', resolve));
const { port } = probe.address();
await new Promise(resolve => probe.close(resolve));

const at = setUp({ settings: { RNACOS_DNS_PORT: String(port), RNACOS_DNS_NAMESPACES: 'public' } });

test('a service shows its DNS name, and the list marks those without one', async () => {
  for (const name of ['pay', 'Pay', 'providers:shop']) await at.server.register(name, '10.9.0.1');
  const { page, wrong } = await visit(at, 'services');
  const marked = page.getByRole('row').filter({ hasText: 'not reachable by DNS' });
  await marked.nth(1).waitFor();
  assert.equal(await marked.count(), 2);

  await go(page, 'service/public/DEFAULT_GROUP/pay');
  await page.getByText('pay.default-group.public.nacos', { exact: true }).waitFor();
  await isAccessible(page);
  await shoot(page, 'service-dns');
  await fits(page, 'the DNS name');
  await page.getByRole('link', { name: 'public / DEFAULT_GROUP / Pay', exact: true }).click();
  await page.getByText('DNS is case-insensitive').waitFor();
  await go(page, 'service/public/DEFAULT_GROUP/providers%3Ashop');
  await page.getByText('Each DNS label must consist of').waitFor();
  await at.server.register('pay.default_group', '10.9.0.2');
  await go(page, 'service/public/DEFAULT_GROUP/pay.default_group');
  await page.getByText('This is not a valid host name').waitFor();
  await page.getByText('Its short name also matches another service.').waitFor();
  assert.deepEqual(wrong, []);
});
