// Rolls back to an earlier version. For an MCP server or agent, that version is marked as the latest again. For a prompt or skill,
// its content is published as a new version. The server decides which versions it records as rolled back.

import { useTranslation } from 'react-i18next';
import { type Params, post } from '../../api/requests';
import type { AiName } from '../../lib/ai/entries';
import { punct } from '../../lib/common/punctuation';
import { Change, ReplacesDraft, WithEntry, asVersion, useNamed } from './changeFlow';
import { Compared } from './diffs';
import { type Entry, isResource, newestOf, nextOf, routeOf } from './entryLoading';
import { compare } from './versionNumbers';

/** The unversioned attributes of a prompt. */
export interface PromptAttributes {
  description: string;
  /** Separated by commas. */
  tags: string;
}

export const aboutOf = (entry: Entry | null): PromptAttributes => ({
  description: entry?.description ?? '',
  tags: entry?.tags.join(', ') ?? '',
});

/** Whether choosing this version is presented as a rollback. */
export const goesBack = (entry: Entry, version: string): boolean =>
  [entry.latest, entry.marked].some(current => current !== '' && compare(version, current) < 0);

interface Props {
  name: AiName;
  version: string;
  /** Restored with the content. */
  about?: PromptAttributes;
  onClose: () => void;
}

export const RollBack = (props: Props) => (
  <WithEntry name={props.name} onClose={props.onClose}>
    {entry => <Asking {...props} entry={entry} />}
  </WithEntry>
);

function Asking({ entry, version, about, onClose }: Props & { entry: Entry }) {
  const { t } = useTranslation();
  const facts = { ...useNamed(entry), version };
  const { kind, latest } = entry;
  const isEarlier = goesBack(entry, version) || (isResource(entry) && version === latest);
  const isRunning = entry.versions.some(one => one.version === version && one.isRunning);
  /** Without a version number, the server does not create a version for unchanged content. */
  const next = isResource(entry) && (version !== latest || version !== newestOf(entry)) ? nextOf(entry) : undefined;
  const send = (params: Params): Promise<unknown> => {
    if (kind === 'mcpServer') return post(routeOf(kind, '/online'), { ...params, version, latest: true });
    if (kind === 'agent') return post(routeOf(kind, '/latest'), { ...params, version });
    return post(routeOf(kind, '/draft'), {
      ...asVersion(params, entry, next),
      basedOnVersion: version,
      description: about?.description,
      bizTags: about?.tags,
    });
  };
  /** Only reverting the release restores the exact state of an MCP server or agent. */
  const back = isResource(entry)
    ? latest !== '' &&
      ((close: () => void) => (
        <RollBack name={entry} version={latest} about={about && aboutOf(entry)} onClose={close} />
      ))
    : undefined;
  return (
    <Change
      name={entry}
      title={
        isEarlier
          ? t('Roll back {{name}} in {{place}} to version {{version}}?', facts)
          : t('Set version {{version}} of {{name}} in {{place}} as the latest?', facts)
      }
      action={isEarlier ? t('Roll back to version {{version}}', facts) : t('Set {{version}} as latest', facts)}
      reason={isEarlier ? t('Roll back to version {{version}}', facts) : undefined}
      done={
        next
          ? t('Published the content of {{version}} as version {{next}}.', { version, next })
          : t('Version {{version}} is the latest.', facts)
      }
      back={back}
      asked={latest}
      send={send}
      onClose={onClose}
    >
      {isRunning ? (
        <p className="second">
          {next
            ? t('Its content will be published as version {{next}}, which becomes the default version.', { next })
            : t('{{version}} becomes the default version.', facts)}
        </p>
      ) : (
        <p className="warn">
          {t('{{version}} is not running. Until it does, clients get another version if one runs.', facts)}
        </p>
      )}
      {isResource(entry) && <ReplacesDraft entry={entry} />}
      {about && <AboutChanges before={aboutOf(entry)} after={about} />}
      <Compared name={entry} before={latest} after={version} />
    </Change>
  );
}

export function AboutChanges({ before, after }: { before: PromptAttributes; after: PromptAttributes }) {
  const { t } = useTranslation();
  const names = { description: t('Description'), tags: t('Tags') };
  return (['description', 'tags'] as const)
    .filter(one => before[one] !== after[one])
    .map(one => (
      <p key={one} className="attributes">
        {`${names[one]}${punct(': ')}“${before[one]}” → “${after[one]}”`}
      </p>
    ));
}
