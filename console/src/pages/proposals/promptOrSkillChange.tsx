// A proposed change of a prompt or a skill: labels, versions and attributes, and the diffs of the contents.

import { useQuery } from '@tanstack/react-query';
import { useTranslation } from 'react-i18next';
import type { AiName } from '../../lib/ai/entries';
import type { Proposal, ProposedText, Resource } from '../../lib/proposals/proposalStatus';
import { Loaded } from '../../ui/queryStates';
import { Attributes } from '../../ui/release/preview';
import { Compared, Diffs } from '../ai/diffs';
import { type Texts, changesBetween, ofFiles, textsOfContent } from '../ai/comparableTexts';
import { versionsAt } from './diffBase';
import { changedFacts, comparedVersions } from './aiEntryDifferences';

export function ResourceChange({
  entry,
  proposal,
  text: { liveResource: before, resource: after },
}: {
  entry: AiName;
  proposal: Proposal;
  text: ProposedText;
}) {
  const { t } = useTranslation();
  if (proposal.phase === 'published') return after && <Afterwards entry={entry} resource={after} proposal={proposal} />;
  const pairs = comparedVersions(before, after);
  return (
    <>
      <div className="bar stack">
        <Attributes changed={changedFacts(t, before, after)} />
      </div>
      {pairs.map(([from, to]) => (
        <Pair
          key={`${from} ${to}`}
          name={entry.name}
          sides={[
            [before, from],
            [after, to],
          ]}
        />
      ))}
    </>
  );
}

type Side = [resource: Resource | null | undefined, version: string];

function Pair({ name, sides }: { name: string; sides: [Side, Side] }) {
  const { t } = useTranslation();
  const [before, after] = sides.map(([resource, version]) => {
    const content = resource?.contents.find(one => one.version === version);
    const prompt = content && 'prompt' in content ? content.prompt : undefined;
    const stored = content && 'files' in content ? content.files : undefined;
    // A skill is stored in a folder with its name, which other pages do not show.
    const files = stored?.every(one => one.path.startsWith(`${name}/`))
      ? stored.map(one => ({ ...one, path: one.path.slice(name.length + 1) }))
      : stored;
    const texts: Texts = files
      ? ofFiles(files.map(({ path, text, bytes, md5 }) => [path, { text, bytes, crc: md5 }]))
      : textsOfContent(t, prompt ? { ...prompt, kind: 'prompt' } : null);
    const executable = (files ?? []).flatMap(one => (one.isExecutable ? [one.path] : [])).join(', ');
    return {
      texts,
      executable,
      isKnown: !version || Boolean(prompt ?? files),
      label: version ? t('Version {{version}}', { version }) : t('No version'),
    };
  });
  if (!before || !after) return null;
  return (
    <>
      <h3 className="entry-part">
        {before.label} → {after.label}
      </h3>
      {before.executable !== after.executable && before.isKnown && after.isKnown && (
        <div className="bar">
          <Attributes
            changed={[{ name: t('Executable files'), live: before.executable, proposed: after.executable }]}
          />
        </div>
      )}
      {before.isKnown && after.isKnown ? (
        <Diffs changes={changesBetween(before.texts, after.texts)} labels={[before.label, after.label]} />
      ) : (
        <p className="entry-part warn">
          {t('This diff cannot be shown here. Compare the versions on the page of the entry.')}
        </p>
      )}
    </>
  );
}

/** The state from before a published proposal is not kept. A new version is compared with the one before it. */
function Afterwards({ entry, resource, proposal }: { entry: AiName; resource: Resource; proposal: Proposal }) {
  const { t } = useTranslation();
  const query = useQuery({
    queryKey: ['versions of a proposal', entry, proposal.id],
    queryFn: () => versionsAt(entry, resource, proposal),
  });
  return (
    <Loaded query={query}>
      {versions =>
        versions ? (
          <Compared name={entry} {...versions} />
        ) : (
          <div className="bar stack">
            <p className="second">
              {t('This is the state after the proposal. The previous state is no longer stored.')}
            </p>
            <Attributes changed={changedFacts(t, undefined, resource).map(one => ({ ...one, live: one.proposed }))} />
          </div>
        )
      }
    </Loaded>
  );
}
