// Rolls back to an earlier version. For an MCP server or agent, that version becomes the latest again. For a prompt or skill,
// the latest is always the highest, so the content is published as a new version.

import { useTranslation } from 'react-i18next';
import { type Params, post, put } from '../../api/requests';
import type { AiName } from '../../lib/ai/entries';
import { punct } from '../../lib/common/punctuation';
import { Change, ReplacesDraft, WithEntry, asVersion, useNamed } from './changeFlow';
import { Compared } from './diffs';
import { textOf, without } from './untypedJson';
import { type Entry, isResource, newestOf, nextOf, releasedCard, routeOf } from './entryLoading';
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
  const isEarlier = compare(version, latest) <= 0;
  /** Without a version number, the server does not create a version for unchanged content. */
  const next = isResource(entry) && (version !== latest || version !== newestOf(entry)) ? nextOf(entry) : undefined;
  const send = async (params: Params): Promise<unknown> => {
    if (kind === 'mcpServer') return post(routeOf(kind, '/online'), { ...params, version, latest: true });
    if (kind !== 'agent')
      return post(routeOf(kind, '/draft'), {
        ...asVersion(params, entry, next),
        basedOnVersion: version,
        description: about?.description,
        bizTags: about?.tags,
      });
    const card = await releasedCard(entry, version);
    return put(routeOf(kind), {
      ...params,
      agentCard: JSON.stringify(without(card, 'latestVersion')),
      registrationType: textOf(card.registrationType),
      setAsLatest: true,
    });
  };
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
      back={
        latest !== '' &&
        (close => <RollBack name={entry} version={latest} about={about && aboutOf(entry)} onClose={close} />)
      }
      asked={latest}
      send={send}
      onClose={onClose}
    >
      <p className="second">
        {next
          ? t('Its content will be published as version {{next}}, which becomes the default version.', { next })
          : t('{{version}} becomes the default version.', facts)}
      </p>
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
