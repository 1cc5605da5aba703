// One version of an entry, to be read. The address names it; without one it is the latest.

import type { ReactNode } from 'react';
import { useTranslation } from 'react-i18next';
import { download } from '../../api/requests';
import { joinList, punct } from '../../lib/common/punctuation';
import { useBackgroundAction } from '../../ui/backgroundAction';
import { Columns } from '../../ui/tableColumns';
import { MaskedText, MaskedValue } from '../../ui/maskedText';
import { Loaded } from '../../ui/queryStates';
import { Time } from '../../ui/timestamp';
import { useFilters } from '../../ui/urlFilters';
import { Agent } from './agent';
import {
  type Content,
  type Entry,
  type Prompt,
  isResource,
  mainVersion,
  paramsOf,
  routeOf,
  useContent,
} from './entryLoading';
import { Marks, Section } from './sharedComponents';
import { Server } from './mcpServer';
import { Skill } from './skill';
import { variablesOf } from './promptVariables';

/** `children`: additional buttons. */
export function VersionContent({ entry, children }: { entry: Entry; children?: ReactNode }) {
  const { t } = useTranslation();
  const [filter, setFilters] = useFilters();
  const attempt = useBackgroundAction();
  const wanted = filter('version') || mainVersion(entry);
  const shown =
    entry.versions.find(one => one.version === wanted) ??
    entry.versions.find(one => one.version === mainVersion(entry))!;
  const { version } = shown;
  const query = useContent(entry, version);
  const save = () =>
    download(
      routeOf(entry.kind === 'skill' ? 'skill' : 'prompt', '/version/download'),
      { ...paramsOf(entry), version },
      `${entry.name}-${version}.${entry.kind === 'skill' ? 'zip' : 'md'}`,
    );
  return (
    <>
      {version !== wanted && (
        <div className="note warn" role="status">
          <p>{t('Version {{version}} does not exist.', { version: wanted })}</p>
        </div>
      )}
      <div className="bar row between">
        <span className="row">
          <select
            aria-label={t('Version')}
            value={version}
            onChange={event => setFilters({ version: event.target.value })}
          >
            {entry.versions.map(one => (
              <option key={one.version}>{one.version}</option>
            ))}
          </select>
          <Marks entry={entry} version={shown} />
          <span className="second">
            {shown.author && `${shown.author}${punct(', ')}`}
            <Time ms={shown.atMs} />
            {shown.message && `${punct(': ')}${shown.message}`}
          </span>
        </span>
        <span className="row">
          {entry.isPublic && <span className="tag">{t('scope: public')}</span>}
          {entry.tags.length > 0 && (
            <span className="second">{`${t('Tags')}${punct(': ')}${joinList(entry.tags)}`}</span>
          )}
          {isResource(entry) && (
            <button type="button" className="button" onClick={() => void attempt(save)}>
              {t('Download')}
            </button>
          )}
          {children}
        </span>
      </div>
      <Loaded query={query}>{content => content && <OfKind key={version} entry={entry} content={content} />}</Loaded>
    </>
  );
}

function OfKind({ entry, content }: { entry: Entry; content: Content }) {
  switch (content.kind) {
    case 'mcpServer':
      return <Server server={content.server} />;
    case 'agent':
      return <Agent name={entry} card={content.card} />;
    case 'prompt':
      return <Template prompt={content} />;
    case 'skill':
      return <Skill files={content.files} />;
  }
}

function Template({ prompt }: { prompt: Prompt }) {
  const { t } = useTranslation();
  const variables = variablesOf(prompt.template, prompt);
  return (
    <>
      <div className="entry-part">
        <MaskedText text={prompt.template} label={t('Template')} />
      </div>
      {variables.length > 0 && (
        <Section title={t('Variables')}>
          <table>
            <Columns names={[t('Name'), t('Default value'), t('Description')]} />
            <tbody>
              {variables.map(({ name, defaultValue, description }, at) => (
                <tr key={at}>
                  <th scope="row">
                    <code>{name}</code>
                  </th>
                  <td>{defaultValue === null ? '–' : <MaskedValue name={name} value={defaultValue} />}</td>
                  <td className="second">{description}</td>
                </tr>
              ))}
            </tbody>
          </table>
        </Section>
      )}
    </>
  );
}
