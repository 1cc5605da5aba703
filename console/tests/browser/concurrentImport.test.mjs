// An import that overwrites configs must not replace a change that its dialog has not shown.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { confirm, selectImportFile, setUp, visit } from './server.mjs';

const at = setUp();

const IMPORTED = 'pool: 32\n';
const HOTFIX = 'pool: 5\n';

/** Publishes a config, and returns its export as a zip file. */
async function exportedConfig(dataId) {
  await at.server.publish(dataId, IMPORTED);
  const name = { namespaceId: 'public', groupName: 'DEFAULT_GROUP', dataId };
  const { id } = await at.server.ask('GET', '/v3/console/cs/config', name);
  const headers = { accessToken: at.server.token };
  const response = await fetch(`${at.server.address}/v3/console/cs/config/export2?ids=${id}`, { headers });
  return Buffer.from(await response.arrayBuffer());
}

for (const [situation, dataId, reviewedContent] of [
  ['after its diff was shown', 'shown.yaml', 'pool: 10\n'],
  ['that the dry run reported as unchanged', 'unchanged.yaml', IMPORTED],
]) {
  test(`an import keeps a hotfix of a config ${situation}`, async () => {
    const zip = await exportedConfig(dataId);
    await at.server.publish(dataId, reviewedContent);
    const { page, context } = await visit(at, 'configs?namespaceId=public');
    await selectImportFile(page, 'export.zip', zip);
    const dialog = page.getByRole('dialog');
    await dialog.getByLabel('If a config exists').selectOption('Overwrite');
    await dialog.getByText('To be written').waitFor();
    if (reviewedContent !== IMPORTED) {
      await dialog.getByRole('button', { name: 'Show diff' }).click();
      await dialog.getByText('pool: 10').waitFor();
    }

    await at.server.publish(dataId, HOTFIX);
    await dialog.getByRole('button', { name: 'Import', exact: true }).click();
    await dialog.getByText('have changed since the plan was made').waitFor();
    assert.equal(await at.server.read(dataId), HOTFIX);

    await confirm(page, 'Import');
    assert.equal(await at.server.read(dataId), IMPORTED);
    await context.close();
  });
}
