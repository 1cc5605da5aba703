// The AI registry: a page for each MCP server, agent, prompt and skill, with versions, differences and the way back.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { crc32, deflateRawSync } from 'node:zlib';
import {
  PASSWORD,
  UNDER_RULE,
  fits,
  go,
  isAccessible,
  release,
  releaseAtOnce,
  releasing,
  setUp,
  shoot,
  typeAtEnd,
  until,
  visit,
} from './server.mjs';

const at = setUp();

const AI = '/v3/admin/ai';
const MARKUP = '<img src=x onerror=alert(1)>';

const button = (page, name) => page.getByRole('button', { name, exact: true });
const review = page => button(page, UNDER_RULE ? 'Review and propose…' : 'Review and publish…');
const tab = (page, name) => page.locator('.tabs').getByRole('link', { name, exact: true });
const sees = (part, text) => until(`"${text}" is shown`, async () => (await part.innerText()).includes(text));

const putPrompt = (promptKey, version, template, more = {}) =>
  at.server.ask('POST', `${AI}/prompt`, { promptKey, version, template, ...more });

/** What programs get; `undefined`: nothing. */
const prompt = (promptKey, more = {}) =>
  at.server
    .ask('GET', '/v3/client/ai/prompt', { promptKey, ...more })
    .catch(error => assert.match(error.message, /no version|not found/));

const becomes = (name, version, template) =>
  until(`${name} ${version} is "${template}"`, async () => {
    const now = await prompt(name);
    return now?.version === version && now.template === template;
  });

function putServer(name, version, tools, more = {}) {
  const front = {
    type: 'mcp-streamable',
    protocol: 'https',
    endpointType: 'DIRECT',
    endpointData: 'gateway.example:443',
    path: '/mcp',
    headers: [
      { name: 'Authorization', value: 'Bearer hush-header' },
      { name: 'X-Api-Key', value: 'hush-key' },
      { name: 'X-Tenant', value: 'hush-tenant', isSecret: true },
    ],
  };
  const server = {
    name,
    description: `Weather ${MARKUP}`,
    protocol: 'mcp-streamable',
    versionDetail: { version, is_latest: true },
    remoteServerConfig: { exportPath: '/mcp', frontEndpointConfigList: [front] },
  };
  return at.server.ask('POST', `${AI}/mcp/version`, {
    serverSpecification: JSON.stringify(server),
    toolSpecification: JSON.stringify({
      tools,
      securitySchemes: [{ id: 'key', type: 'apiKey', defaultCredential: `hush-${version}` }],
    }),
    endpointSpecification: JSON.stringify({ type: 'DIRECT', data: { address: '127.0.0.1', port: 8000 } }),
    ...more,
  });
}

const FORECAST = {
  name: 'forecast',
  description: `Tomorrow's weather ${MARKUP}`,
  inputSchema: {
    type: 'object',
    required: ['city'],
    properties: {
      city: { type: 'string', description: 'Name of the city' },
      unit: { type: 'string', enum: ['C', 'F'], default: 'C' },
    },
  },
};

async function putAgent(name, versions) {
  for (const [place, version] of versions.entries()) {
    const skills = [
      {
        id: 'book',
        name: 'Book a trip',
        description: `Trains since ${version} ${MARKUP}`,
        tags: ['rail'],
        examples: ['To Hangzhou'],
      },
    ];
    const card = {
      name,
      version,
      protocolVersion: '0.3.0',
      description: 'Books trips',
      url: 'http://127.0.0.1:9000/',
      preferredTransport: 'JSONRPC',
      capabilities: { streaming: true },
      skills,
    };
    await at.server.ask(place === 0 ? 'POST' : 'PUT', `${AI}/a2a`, {
      agentCard: JSON.stringify(card),
      setAsLatest: true,
    });
  }
}

const main = (name, text) => `---\nname: ${name}\ndescription: Tidies a folder\n---\n${text}\n`;

function putSkill(name, targetVersion, script) {
  const card = {
    skillMd: main(name, `Sort files by type. ${MARKUP}`),
    resource: { 'scripts::tidy.sh': { name: 'tidy.sh', type: 'scripts', content: script } },
  };
  return at.server.ask('POST', `${AI}/skills/draft`, { skillCard: JSON.stringify(card), targetVersion, publish: true });
}

/** A zip file for a form. */
function zipOf(files) {
  const [bodies, entries] = [[], []];
  const record = (size, fields) => {
    const bytes = Buffer.alloc(size);
    for (const [place, value] of Object.entries(fields)) bytes.writeUInt32LE(value, Number(place));
    return bytes;
  };
  for (const [path, text] of Object.entries(files)) {
    const [name, content] = [Buffer.from(path), Buffer.from(text)];
    const [packed, crc] = [deflateRawSync(content), crc32(content)];
    entries.push(
      record(46, {
        0: 0x02014b50,
        10: 8,
        16: crc,
        20: packed.length,
        24: content.length,
        28: name.length,
        42: Buffer.concat(bodies).length,
      }),
      name,
    );
    bodies.push(
      record(30, { 0: 0x04034b50, 8: 8, 14: crc, 18: packed.length, 22: content.length, 26: name.length }),
      name,
      packed,
    );
  }
  const [body, directory] = [Buffer.concat(bodies), Buffer.concat(entries)];
  const end = record(22, { 0: 0x06054b50, 8: (entries.length / 2) * 0x10001, 12: directory.length, 16: body.length });
  return { name: 'skill.zip', mimeType: 'application/zip', buffer: Buffer.concat([body, directory, end]) };
}

releasing('a prompt is edited like a config, and the change can be reverted', async () => {
  const variables = JSON.stringify([{ name: 'language', defaultValue: 'English', description: 'Of the answer' }]);
  await putPrompt('summary', '1.0.0', 'Summarize in {{language}}', {
    variables,
    description: 'Short texts',
    bizTags: 'news',
  });
  const { page, wrong } = await visit(at, 'ai/prompts?namespaceId=public&name=summ');
  await page.getByRole('link', { name: 'summary' }).click();
  await typeAtEnd(page, 'summary', ': {{text}}');
  await page.getByLabel('Description of text').fill('What is summarized');
  await page.reload();
  await sees(page.getByLabel('Content of summary'), ': {{text}}');
  assert.equal(await page.getByLabel('Description of text').inputValue(), 'What is summarized');
  await shoot(page, 'ai-prompt');
  await review(page).click();
  const dialog = page.getByRole('dialog');
  await sees(dialog, 'What is summarized');
  assert.equal(await dialog.getByLabel('New version').inputValue(), '1.0.1');
  await dialog.getByLabel('New version').fill('1.0.0');
  await sees(dialog, 'Enter a version higher than 1.0.0.');
  await dialog.getByLabel('New version').fill('1.1.0');
  await shoot(page, 'ai-prompt-review');
  await isAccessible(page);
  await release(page, 'Publish to public', { isOwn: true });
  await becomes('summary', '1.1.0', 'Summarize in {{language}}: {{text}}');
  assert.deepEqual((await prompt('summary')).variables, [
    ...JSON.parse(variables),
    { name: 'text', defaultValue: null, description: 'What is summarized' },
  ]);
  const { description, bizTags } = await at.server.ask('GET', `${AI}/prompt/governance`, { promptKey: 'summary' });
  assert.deepEqual([description, bizTags], ['Short texts', ['news']]);
  await page.getByText('No changes.').waitFor();
  await button(page, 'Undo').click();
  await release(page, 'Roll back to version 1.0.0');
  await becomes('summary', '1.1.1', 'Summarize in {{language}}');
  await until(
    'the editor has the earlier text',
    async () => (await page.getByLabel('Content of summary').innerText()).trim() === 'Summarize in {{language}}',
  );
  assert.deepEqual(wrong, []);
});

test('a concurrently published version is merged into the draft', async () => {
  await putPrompt('greeting', '1.0.0', 'Hello\nand\nbye');
  const { page, wrong } = await visit(at, 'ai/prompts/public/greeting');
  await typeAtEnd(page, 'greeting', '!');
  await putPrompt('greeting', '1.0.1', 'Hi\nand\nbye');
  await review(page).click();
  await page.getByText('nacos published version 1.0.1, which is now the latest.').waitFor();
  await sees(page.getByLabel('Content of greeting'), 'Hi\nand\nbye!');
  await review(page).click();
  // A number of one's own does not collide with that of the other.
  await page.getByRole('dialog').getByLabel('New version').fill('2.0.0');
  await putPrompt('greeting', '1.0.2', 'Hi\nand\nfarewell');
  await release(page, 'Publish to public');
  await button(page, 'Use my changes').waitFor();
  assert.equal((await prompt('greeting')).version, '1.0.2');
  assert.ok(await review(page).isDisabled());
  await button(page, 'Use my changes').click();
  await review(page).click();
  await release(page, 'Publish to public');
  await becomes('greeting', '1.0.3', 'Hi\nand\nbye!');
  assert.deepEqual(wrong, []);
});

releasing('a new prompt accepts any name, and a deleted prompt is restored', async () => {
  const name = '客服/<b>50%';
  const { page, wrong } = await visit(at, 'ai/prompts');
  await button(page, 'New prompt').click();
  await page.getByRole('dialog').getByLabel('Name', { exact: false }).first().fill(name);
  await button(page, 'Continue').click();
  await page.getByRole('heading', { name, level: 1 }).waitFor();
  await typeAtEnd(page, name, 'Be kind');
  await review(page).click();
  await release(page, 'Publish to public');
  await becomes(name, '1.0.0', 'Be kind');
  await page.getByText('No changes.').waitFor();
  await button(page, 'Delete…').click();
  await release(page, `Delete ${name}`, { isOwn: true });
  assert.equal(await prompt(name), undefined);
  await button(page, 'Undo').click();
  await release(page, 'Publish 1.0.0');
  await becomes(name, '1.0.0', 'Be kind');
  assert.deepEqual(wrong, []);
});

releasing('versions of a prompt are opened, compared, labelled, taken offline and deleted', async () => {
  for (const [version, text] of [
    ['1.0.0', 'first'],
    ['1.9.0', 'second'],
    ['1.10.0', 'third'],
  ])
    await putPrompt('tone', version, `The ${text} tone`);
  const { page, wrong } = await visit(at, 'ai/prompts/public/tone/versions');
  await page.getByLabel('Compare 1.10.0 with').selectOption('1.0.0');
  await sees(page.locator('.cm-merge-a'), 'first');
  await sees(page.locator('.cm-merge-b'), 'third');
  await shoot(page, 'ai-versions');
  await button(page, 'Take 1.10.0 offline…').click();
  await sees(page.getByRole('dialog'), '1.9.0 becomes the default version.');
  await release(page, 'Take 1.10.0 offline');
  await becomes('tone', '1.9.0', 'The second tone');
  await button(page, 'Edit version labels…').click();
  await page.getByLabel('New label', { exact: true }).fill('stable');
  await page.getByLabel('Version of the new label').selectOption('1.0.0');
  await shoot(page, 'ai-labels');
  await release(page, 'Save labels');
  assert.equal((await prompt('tone', { label: 'stable' })).version, '1.0.0');
  await page.getByRole('radio', { name: 'Version 1.0.0' }).click();
  await button(page, 'Delete version 1.0.0…').click();
  await button(page.getByRole('dialog'), 'Edit version labels…').click();
  await page.getByLabel('Version of stable').selectOption({ label: 'Remove label' });
  await release(page, 'Save labels');
  await button(page, 'Delete version 1.0.0…').click();
  await release(page, 'Delete version 1.0.0');
  assert.equal(await prompt('tone', { version: '1.0.0' }), undefined);
  await page.getByRole('link', { name: '1.10.0' }).click();
  await page.getByText('The third tone').waitFor();
  assert.deepEqual(wrong, []);
});

test('a change of the tags alone adds no version, and keeps a description that somebody else has set', async () => {
  await putPrompt('motto', '1.0.0', 'Onward', { description: 'old' });
  const { page, wrong } = await visit(at, 'ai/prompts/public/motto');
  await page.getByLabel('Tags').fill('short, bold');
  await at.server.ask('PUT', `${AI}/prompt/description`, { promptKey: 'motto', description: 'new' });
  await review(page).click();
  await release(page, 'Publish to public');
  const { description, bizTags, versions } = await at.server.ask('GET', `${AI}/prompt/governance`, {
    promptKey: 'motto',
  });
  assert.deepEqual([description, bizTags, versions], ['new', ['short', 'bold'], ['1.0.0']]);
  assert.deepEqual(wrong, []);
});

test('a server-side draft is shown and does not block publishing', async () => {
  await putPrompt('advice', '1.0.0', 'Old');
  await at.server.ask('POST', `${AI}/prompt/draft`, { promptKey: 'advice', template: 'Unfinished' });
  const { page, wrong } = await visit(at, 'ai/prompts/public/advice');
  await page.getByText('Version 1.0.1 is a draft on the server').waitFor();
  await typeAtEnd(page, 'advice', 'er');
  await review(page).click();
  await sees(page.getByRole('dialog'), 'This deletes the draft 1.0.1 on the server.');
  await release(page, 'Publish to public');
  await becomes('advice', '1.0.2', 'Older');
  assert.deepEqual(wrong, []);
});

releasing('an MCP server shows parameters and endpoints without credentials, and is rolled back', async () => {
  await putServer('weather', '1.0.0', [FORECAST]);
  await putServer('weather', '1.1.0', [FORECAST, { name: 'storms', inputSchema: {} }]);
  const served = async () =>
    (await at.server.ask('GET', '/v3/client/ai/mcp', { mcpName: 'weather' })).allVersions
      .map(one => `${one.version}${one.is_latest ? '*' : ''}`)
      .join();
  const { page, wrong } = await visit(at, 'ai');
  const all = page.getByRole('main');
  await page.getByRole('link', { name: 'weather' }).click();
  await page.getByRole('row', { name: /city string, required Name of the city/ }).waitFor();
  await page.getByRole('row', { name: /https:\/\/gateway\.example:443\/mcp/ }).waitFor();
  await shoot(page, 'ai-server');
  await page.getByText('Full specification as JSON').click();
  await sees(all, 'defaultCredential');
  assert.doesNotMatch(await all.innerText(), /hush/);
  await tab(page, 'Versions').click();
  await sees(all, 'storms');
  assert.doesNotMatch(await all.innerText(), /hush/);
  await button(page, 'Roll back to version 1.0.0…').click();
  await release(page, 'Roll back to version 1.0.0');
  assert.equal(await served(), '1.0.0*,1.1.0');
  await page.getByRole('row', { name: /1\.1\.0.*rolled back/ }).waitFor();
  await page.getByRole('radio', { name: 'Version 1.1.0' }).click();
  await button(page, 'Delete version 1.1.0…').click();
  await release(page, 'Delete version 1.1.0', { isOwn: true });
  assert.equal(await served(), '1.0.0*');
  await releaseAtOnce(page, 'Undo');
  await until('the version is back', async () => (await served()) === '1.0.0*,1.1.0');
  await button(page, 'Disable…').click();
  await release(page, 'Disable');
  await page.getByText(/This entry is disabled.*SDKs get it without endpoints/).waitFor();
  await putServer('other', '1.0.0', []);
  await tab(page, 'Activity').click();
  await page
    .getByRole('row', { name: /weather/ })
    .first()
    .waitFor();
  await shoot(page, 'ai-activity');
  assert.doesNotMatch(await all.innerText(), /other|mcp-tools/);
  assert.deepEqual(wrong, []);
});

releasing('the version that clients get is shown while the marked one does not run, and can be marked', async () => {
  await putServer('tides', '1.0.0', []);
  const waiting = { name: 'tides', protocol: 'mcp-streamable', versionDetail: { version: '1.1.0', is_latest: true } };
  await at.server.ask('POST', `${AI}/mcp/version`, { serverSpecification: JSON.stringify(waiting) });
  const { page, wrong } = await visit(at, 'ai');
  await page.getByRole('link', { name: 'tides' }).click();
  await page.getByText('Version 1.1.0 is marked as the latest, but is not running. Clients get 1.0.0').waitFor();
  await tab(page, 'Versions').click();
  await page.getByRole('row', { name: /1\.1\.0.*marked, not running/ }).waitFor();
  await page.getByRole('row', { name: /1\.0\.0.*latest/ }).waitFor();
  await button(page, 'Roll back to version 1.0.0…').click();
  await release(page, 'Roll back to version 1.0.0');
  await page.getByRole('row', { name: /1\.1\.0.*rolled back/ }).waitFor();
  await button(page, 'Take 1.0.0 offline…').click();
  await sees(page.getByRole('dialog'), 'There will be no default version');
  assert.deepEqual(wrong, []);
});

releasing('the withdrawal of a prompt version names the fallback that was not rolled back', async () => {
  await putPrompt('slogan', '1.0.0', 'Good');
  await putPrompt('slogan', '1.0.1', 'Bad');
  await at.server.ask('POST', `${AI}/prompt/draft`, { promptKey: 'slogan', basedOnVersion: '1.0.0', publish: true });
  const { page, wrong } = await visit(at, 'ai/prompts/public/slogan/versions');
  await page.getByRole('row', { name: /1\.0\.1.*rolled back/ }).waitFor();
  await button(page, 'Take 1.0.2 offline…').click();
  await sees(page.getByRole('dialog'), '1.0.0 becomes the default version.');
  await release(page, 'Take 1.0.2 offline');
  await becomes('slogan', '1.0.0', 'Good');
  assert.deepEqual(wrong, []);
});

test('a deleted MCP server is no problem on the overview', async () => {
  for (const version of ['1.0.0', '1.1.0']) await putServer('retired', version, []);
  const search = () => at.server.ask('GET', '/v3/console/rnacos/services', { name: 'retired' });
  await until('its services exist', async () => (await search()).instances === 2);
  await at.server.ask('DELETE', `${AI}/mcp`, { mcpName: 'retired' });
  await until('its services are deleted', async () => (await search()).totalCount === 0);
  const { page, wrong } = await visit(at, '');
  await page.locator('.tile', { hasText: /^Services\s*\d/ }).waitFor();
  assert.equal(await page.getByRole('article', { name: /retired/ }).count(), 0);
  assert.deepEqual(wrong, []);
});

releasing('an agent shows its card and skills, is rolled back, and is restored after a deletion', async () => {
  await putAgent('travel agent', ['1.0.0', '2.0.0']);
  const { page, wrong } = await visit(at, 'ai/agents');
  await page.getByRole('link', { name: 'travel agent' }).click();
  await page.getByRole('heading', { name: 'Book a trip' }).waitFor();
  await page.getByRole('row', { name: /127\.0\.0\.1:9000.*JSONRPC/ }).waitFor();
  await shoot(page, 'ai-agent');
  await tab(page, 'Versions').click();
  await button(page, 'Roll back to version 1.0.0…').click();
  await release(page, 'Roll back to version 1.0.0');
  const card = await at.server.ask('GET', `${AI}/a2a`, { agentName: 'travel agent' });
  assert.deepEqual([card.version, card.registrationType], ['1.0.0', 'URL']);
  await page.getByRole('row', { name: /2\.0\.0.*rolled back/ }).waitFor();
  await button(page, 'Delete…').click();
  await release(page, 'Delete travel agent');
  await go(page, 'ai/agents/public/travel%20agent');
  await button(page, 'Restore…').click();
  await release(page, 'Restore');
  await page.getByRole('heading', { name: 'Book a trip' }).waitFor();
  assert.deepEqual(await at.server.ask('GET', `${AI}/a2a`, { agentName: 'travel agent' }), card);
  assert.deepEqual(wrong, []);
});

releasing('a skill shows its scripts, and an upload shows which files change before it is sent', async () => {
  await putSkill('tidy-up', '1.0.0', 'export API_TOKEN=hush\nls -l\n');
  const script = async () =>
    (await at.server.ask('GET', `${AI}/skills/version`, { skillName: 'tidy-up' })).resource['scripts::tidy.sh'].content;
  const { page, wrong } = await visit(at, 'ai/skills/public/tidy-up');
  await page.getByText('Sort files by type.').waitFor();
  await page.getByRole('button', { name: 'scripts/tidy.sh' }).click();
  await sees(page.getByRole('main'), 'ls -l');
  assert.doesNotMatch(await page.getByRole('main').innerText(), /hush/);
  await shoot(page, 'ai-skill');
  const [saved] = await Promise.all([page.waitForEvent('download'), button(page, 'Download').click()]);
  assert.equal(saved.suggestedFilename(), 'tidy-up-1.0.0.zip');
  const dialog = page.getByRole('dialog');
  const choose = async file => {
    await dialog.getByLabel('Zip file').setInputFiles(file);
    await button(page, 'Continue').click();
  };
  await button(page, 'Upload a new version…').click();
  await choose({ ...zipOf({}), buffer: Buffer.from('no zip file') });
  await sees(dialog, 'This file is not a valid zip file.');
  await choose(zipOf({ 'SKILL.md': main('another', '') }));
  await sees(dialog, 'This file contains the skill another, not tidy-up.');
  await choose({ ...zipOf({}), buffer: readFileSync(await saved.path()) });
  await page.getByText('Version 1.0.0 has the same files.').waitFor();
  await button(page, 'Cancel').click();
  await button(page, 'Upload a new version…').click();
  await choose(
    zipOf({
      'x/SKILL.md': main('tidy-up', `Sort files by type. ${MARKUP}`),
      'x/scripts/tidy.sh': 'ls -a\n',
      'x/logo.png': Buffer.from([255, 0, 1]),
    }),
  );
  await dialog.getByText('This file is binary or too large').waitFor();
  assert.deepEqual(await dialog.locator('.entry-differences summary').allInnerTexts(), [
    'logo.png added',
    'scripts/tidy.sh changed',
  ]);
  await shoot(page, 'ai-upload');
  await release(page, 'Publish 1.0.1');
  assert.equal(await script(), 'ls -a\n');
  await tab(page, 'Versions').click();
  await button(page, 'Roll back to version 1.0.0…').click();
  await release(page, 'Roll back to version 1.0.0');
  assert.match(await script(), /ls -l/);
  assert.deepEqual(wrong, []);
});

test('a new skill keeps its declared version, and is disabled, enabled, deleted and restored', async () => {
  const stored = () => at.server.ask('GET', `${AI}/skills`, { skillName: 'fresh' });
  const { page, wrong } = await visit(at, 'ai/skills');
  await button(page, 'Upload a skill').click();
  await page
    .getByLabel('Zip file')
    .setInputFiles(zipOf({ 'SKILL.md': '---\r\nname: "fresh"\r\nversion: 2.1\r\ndescription: New\r\n---\r\nText' }));
  await button(page, 'Continue').click();
  await release(page, 'Publish 2.1.0');
  await page.getByRole('heading', { name: 'fresh', level: 1 }).waitFor();
  await page.getByText('Version 2.1.0 is online.').waitFor();
  await button(page, 'Disable…').click();
  await release(page, 'Disable');
  assert.equal((await stored()).enable, false);
  await page.getByText('Disabled fresh.').waitFor();
  await button(page, 'Undo').click();
  await release(page, 'Enable');
  await button(page, 'Delete…').click();
  await release(page, 'Delete fresh');
  await page.getByText('Deleted fresh.').waitFor();
  await button(page, 'Undo').click();
  await release(page, 'Publish 2.1.0');
  const { enable, labels } = await stored();
  assert.deepEqual([enable, labels], [true, { latest: '2.1.0' }]);
  assert.deepEqual(wrong, []);
});

releasing('an MCP server is published from its URL', async () => {
  const { page, wrong } = await visit(at, 'ai/mcp');
  const dialog = page.getByRole('dialog');
  await button(page, 'New MCP server').click();
  await dialog.getByLabel('Name', { exact: true }).fill('tickets');
  await dialog.getByLabel('URL').fill('ftp://127.0.0.1/mcp');
  await button(page, 'Continue').click();
  await sees(dialog, 'Enter an http or https URL');
  await dialog.getByLabel('URL').fill('https://127.0.0.1:8443/api/mcp');
  await isAccessible(page);
  await button(page, 'Continue').click();
  await release(page, 'Publish 1.0.0', { isOwn: true });
  await page.getByText('https://127.0.0.1:8443/api/mcp').waitFor();
  await page.getByText('Streamable HTTP', { exact: true }).waitFor();
  const { version, protocol } = await at.server.ask('GET', '/v3/client/ai/mcp', { mcpName: 'tickets' });
  assert.deepEqual([version, protocol], ['1.0.0', 'mcp-streamable']);
  assert.deepEqual(wrong, []);
});

test('the draft of an MCP server is published, labelled, and taken offline at a later time', async () => {
  await putServer('maps', '1.0.0', [FORECAST], { createDraft: true });
  const { page, wrong } = await visit(at, 'ai/mcp/public/maps');
  await page.getByRole('heading', { name: 'forecast' }).waitFor();
  await page.getByRole('link', { name: 'Show versions' }).click();
  await button(page, 'Publish 1.0.0…').click();
  await release(page, 'Publish 1.0.0');
  await button(page, 'Edit version labels…').click();
  await page.getByLabel('New label', { exact: true }).fill('stable');
  await release(page, 'Save labels');
  await page.getByRole('row', { name: /1\.0\.0.*latest.*stable/ }).waitFor();
  await button(page, 'Take 1.0.0 offline…').click();
  await sees(page.getByRole('dialog'), 'There will be no default version,');
  await button(page, 'Propose or schedule…').click();
  await page
    .getByLabel('Publish at')
    .first()
    .fill(new Date(Date.now() + 2 * 86_400_000).toISOString().slice(0, 10));
  await page.getByLabel('Publish at: time').fill('0930');
  await release(page, 'Schedule');
  await page.waitForURL(/#\/proposals\/\d+$/);
  await go(page, 'ai/mcp/public/maps');
  await page.getByText('Scheduled').waitFor();
  assert.equal((await at.server.ask('GET', '/v3/client/ai/mcp', { mcpName: 'maps' })).version, '1.0.0');
  assert.deepEqual(wrong, []);
});

test('a proposal of a skill shows the files that change', async () => {
  const { accessToken } = JSON.parse(
    (await at.server.call('POST', '/nacos/v1/auth/login', { username: 'nacos', password: PASSWORD })).text,
  );
  const upload = async (text, more) => {
    const body = new globalThis.FormData();
    body.set(
      'file',
      new globalThis.Blob([
        zipOf({ 'SKILL.md': '---\nname: sweep\ndescription: Sweeps\n---\nSweep.', 'scripts/sweep.sh': text }).buffer,
      ]),
      'sweep.zip',
    );
    const query = new URLSearchParams({ namespaceId: 'public', publish: true, ...more });
    return (
      await (
        await fetch(`${at.server.address}/v3/console/ai/skills/upload?${query}`, {
          method: 'POST',
          headers: { accessToken },
          body,
        })
      ).json()
    ).data;
  };
  await upload('ls\n');
  const { page, wrong } = await visit(at, `proposals/${(await upload('ls -a\n', { propose: true })).proposal}`);
  await page.locator('.cm-merge-b').getByText('ls -a').waitFor();
  assert.deepEqual(await page.locator('.entry-differences summary').allInnerTexts(), ['scripts/sweep.sh changed']);
  assert.doesNotMatch(await page.getByRole('main').innerText(), /MD5|disabled/);
  await shoot(page, 'skill-proposal');
  assert.deepEqual(wrong, []);
});

test('a reader of one namespace sees its entries and no button that changes them, and can propose', async () => {
  await at.server.ask('POST', '/v3/admin/core/namespace', { customNamespaceId: 'prod', namespaceName: 'Production' });
  await putPrompt('answer', '1.0.0', 'Yes', { namespaceId: 'prod' });
  await putPrompt('answer', '1.0.1', 'No', { namespaceId: 'prod' });
  await putPrompt('private', '1.0.0', 'Not for ann');
  await at.server.addUser('ann', 'prod:*:ai/*', 'r');
  const { page, wrong } = await visit(at, 'ai/prompts?namespaceId=public', { user: 'ann' });
  const refused = [];
  page.on('response', response => response.status() === 403 && refused.push(response.url()));
  await page.getByText('Access denied').waitFor();
  await button(page, 'Search all namespaces').click();
  await page.getByRole('link', { name: 'answer' }).waitFor();
  assert.equal(await page.locator('tbody tr').count(), 1);
  assert.equal(await button(page, 'New prompt').count(), 0);
  await page.getByLabel('Namespace').selectOption('prod');
  await tab(page, 'Skills').click();
  await page.getByText('No entries yet').waitFor();
  assert.equal(await page.getByLabel('Namespace').inputValue(), 'prod');
  assert.equal(await tab(page, 'Skills').getAttribute('aria-current'), 'page');
  await go(page, 'ai/prompts/prod/answer/versions');
  await page.getByLabel('Compare 1.0.1 with').waitFor();
  assert.equal(await page.getByRole('main').getByRole('button', { name: /…$/ }).count(), 0);
  await tab(page, 'Content').click();
  await button(page, 'Propose a change').click();
  await typeAtEnd(page, 'answer', ', sorry');
  await button(page, 'Review and propose…').click();
  await page.getByRole('dialog').getByLabel('Reason for change').fill('More polite');
  await page
    .getByRole('dialog')
    .getByRole('button', { name: /^Propose/ })
    .click();
  await page.getByRole('heading', { name: 'More polite', level: 1 }).waitFor();
  await sees(page.getByRole('main'), 'No, sorry');
  await go(page, 'ai/prompts/prod/answer');
  await page.getByText('ann proposed a change:').waitFor();
  await sees(page.getByLabel('Content of answer'), 'No, sorry');
  assert.equal((await prompt('answer', { namespaceId: 'prod' })).template, 'No');
  assert.deepEqual([refused, wrong], [[], []]);
});

test('the pages fit a phone, are accessible in both themes and languages, and keep markup as text', async () => {
  const long = 'a-long-name-'.repeat(4) + 'x';
  for (const version of ['1.0.0', '1.1.0']) {
    await putServer(long, version, [FORECAST]);
    await putPrompt(long, version, `${MARKUP} {{text}} ${version}`, { description: MARKUP, commitMsg: MARKUP });
    await putSkill(long, version, `echo ${version}`);
  }
  await putAgent(long, ['1.0.0', '1.1.0']);
  const pages = [
    ['ai/prompts', 'tbody tr'],
    [`ai/mcp/public/${long}`, '.entry-table'],
    [`ai/agents/public/${long}`, 'td:text("JSONRPC")'],
    [`ai/prompts/public/${long}`, '.cm-content'],
    [`ai/prompts/public/${long}?version=1.0.0`, '.covered-text'],
    [`ai/skills/public/${long}`, '.entry-files'],
    [`ai/skills/public/${long}/versions`, '.cm-content'],
    ['ai/mcp/public/missing', '.empty'],
  ];
  const looks = {
    wide: { viewport: { width: 1440, height: 900 } },
    phone: { viewport: { width: 400, height: 800 }, locale: 'zh-CN', colorScheme: 'dark' },
  };
  for (const [look, options] of Object.entries(looks)) {
    const { page, context, wrong } = await visit(at, 'ai', options);
    for (const [place, [path, shown]] of pages.entries()) {
      await go(page, path);
      await page.locator(`main ${shown}`).first().waitFor();
      await shoot(page, `ai-${look}-${place}`);
      await fits(page, path);
      await isAccessible(page);
      assert.equal(await page.locator('main img, main .empty[role=alert]').count(), 0, path);
    }
    assert.deepEqual(wrong, []);
    await context.close();
  }
});
