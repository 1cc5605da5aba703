// The entries of one kind, in all namespaces that the user may read or in one.

import { useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { Link, useNavigate } from 'react-router';
import { AI_KINDS, type AiKind, aiListPath, aiPath, findAi } from '../../lib/ai/entries';
import { formText } from '../../lib/common/formValues';
import { FOUND } from '../../lib/navigation/paths';
import { useRights } from '../../session';
import { Columns } from '../../ui/tableColumns';
import { Empty, Loaded } from '../../ui/queryStates';
import { NamespaceName } from '../../ui/namespaceLabels';
import { FormDialog } from '../../ui/dialogs';
import { Field } from '../../ui/formField';
import { PageHeader, Tabs } from '../../ui/pageHeader';
import { Pager } from '../../ui/pager';
import { SearchField, useFilters } from '../../ui/urlFilters';
import { NewServer } from './newMcpServer';
import { NamespaceField, useKindsName } from './sharedComponents';
import { Upload } from './uploadSkill';
import { SearchAllNamespaces } from '../../ui/namespaceSelector';

const SIZE = 50;

export function List({ kind }: { kind: AiKind }) {
  const { t } = useTranslation();
  const [filter] = useFilters();
  const rights = useRights();
  const kindsName = useKindsName();
  const [adds, setAdds] = useState(false);
  const [name, pageNo] = [filter('name'), filter('page') || 1];
  const namespaceId = filter('namespaceId');
  const query = useQuery({
    queryKey: ['ai', 'list', kind, namespaceId, name, pageNo],
    queryFn: () =>
      findAi({ kind, namespaceId: namespaceId || undefined, name: name || undefined, pageNo, pageSize: SIZE }),
    placeholderData: (before, asked) => (asked?.queryKey[2] === kind ? before : undefined),
  });
  const canAdd = rights.any('w', 'ai', namespaceId || undefined);
  const about = {
    mcpServer: t(
      'Tools for language models. Applications register their MCP servers here, and gateways discover them.',
    ),
    agent: t('A2A agents that other applications can discover and call.'),
    prompt: t('Prompt templates for language models. Applications get new versions without a redeployment.'),
    skill: t('Instructions and scripts for coding agents.'),
  }[kind];
  return (
    <>
      <PageHeader title="AI" about={about}>
        {canAdd && kind !== 'agent' && (
          <button type="button" className="button main" onClick={() => setAdds(true)}>
            {{ mcpServer: t('New MCP server'), prompt: t('New prompt'), skill: t('Upload a skill') }[kind]}
          </button>
        )}
      </PageHeader>
      <Tabs label="AI" tabs={AI_KINDS.map(one => ({ to: aiListPath(one, namespaceId), name: kindsName(one) }))} />
      <div className="bar row" role="search">
        <div className="search">
          <SearchField name="name" label={t('Name')} />
        </div>
      </div>
      <Loaded
        query={query}
        empty={found =>
          found.totalCount === 0 && <Nothing kind={kind} name={name} namespaceId={namespaceId} canAdd={canAdd} />
        }
      >
        {found => (
          <>
            <table>
              <Columns names={[t('Name'), [t('Description'), 'no-phone'], t('Namespace'), t('Version')]} />
              <tbody>
                {found.pageItems.map(one => (
                  <tr key={`${one.namespaceId} ${one.name}`}>
                    <th scope="row" className="clip">
                      <Link to={aiPath(kind, one.namespaceId, one.name)}>{one.name}</Link>
                      {one.isOff && <span className="tag">{t('disabled')}</span>}
                    </th>
                    <td className="no-phone second">{one.description}</td>
                    <td>
                      <NamespaceName id={one.namespaceId} />
                    </td>
                    <td>
                      {one.version ? (
                        <code>{one.version}</code>
                      ) : (
                        <span className="second">{t('no version online')}</span>
                      )}
                    </td>
                  </tr>
                ))}
              </tbody>
            </table>
            <Pager total={found.totalCount} size={SIZE} what={t('{{count}} entries', { count: found.totalCount })} />
          </>
        )}
      </Loaded>
      {adds && kind === 'mcpServer' && <NewServer namespaceId={namespaceId} onClose={() => setAdds(false)} />}
      {adds && kind === 'prompt' && <NewPrompt namespaceId={namespaceId} onClose={() => setAdds(false)} />}
      {adds && kind === 'skill' && <Upload namespaceId={namespaceId} onClose={() => setAdds(false)} />}
    </>
  );
}

function Nothing({
  kind,
  name,
  namespaceId,
  canAdd,
}: {
  kind: AiKind;
  name: string;
  namespaceId: string;
  canAdd: boolean;
}) {
  const { t } = useTranslation();
  const mayRead = useRights().any('r', 'ai', namespaceId || undefined);
  const searchAll = namespaceId && <SearchAllNamespaces />;
  if (!mayRead) {
    return (
      <Empty title={t('Access denied')} about={t('An administrator can grant you permission under Access.')}>
        {searchAll}
      </Empty>
    );
  }
  const about = {
    mcpServer: t(
      'Applications register their MCP servers, for example with Spring AI. You can also create one here, or with “rnacos mcp put”.',
    ),
    agent: t('An agent appears when it publishes its Agent Card.'),
    prompt: canAdd ? t('Create one here, or with “rnacos prompt put”.') : undefined,
    skill: canAdd
      ? t('Upload a zip file that contains SKILL.md, or push a directory with “rnacos skill push”.')
      : undefined,
  }[kind];
  return (
    <Empty title={name ? t('No matching entries') : t('No entries yet')} about={name ? undefined : about}>
      {searchAll}
    </Empty>
  );
}

/** The most bytes of a name (crates/domain/src/ai/prompts_and_skills.rs). */
const NAME_BYTES_MAX = 128;

/** Asks for the name. The text is written on the page of the prompt. */
function NewPrompt({ namespaceId, onClose }: { namespaceId: string; onClose: () => void }) {
  const { t } = useTranslation();
  const go = useNavigate();
  const rights = useRights();
  return (
    <FormDialog
      title={t('New prompt')}
      action={t('Continue')}
      onClose={onClose}
      onDo={async form => {
        const [place, name] = [formText(form, 'namespaceId'), formText(form, 'name').trim()];
        if (name === '' || new TextEncoder().encode(name).length > NAME_BYTES_MAX)
          throw new Error(t('The name must be 1 to 128 bytes long. A Chinese character is 3 bytes.'));
        if (!rights.ai('w', place, name))
          throw new Error(t('You do not have permission for the name {{name}}.', { name }));
        await go(`${aiPath('prompt', place, name)}?new=true`, { state: FOUND });
      }}
    >
      <Field name={t('Name')} help={t('Clients fetch the prompt by this name.')}>
        <input name="name" required autoFocus />
      </Field>
      <NamespaceField first={namespaceId} />
    </FormDialog>
  );
}
