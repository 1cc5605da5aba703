// Publishes the draft of a prompt as its next version.

import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { post } from '../../api/requests';
import type { AiName } from '../../lib/ai/entries';
import type { ReleaseInput } from '../../ui/release';
import { Change, ReplacesDraft, asVersion, useNamed } from './changeFlow';
import { Delete } from './delete';
import { Diffs } from './diffs';
import type { Published } from './promptDraft';
import { type Prompt, newestOf, nextOf, routeOf } from './entryLoading';
import { NumberField, isFree } from './versionNumberField';
import { type PromptAttributes, AboutChanges, RollBack, aboutOf } from './rollback';
import { changesBetween, textsOfContent } from './comparableTexts';

interface Props {
  name: AiName;
  before: Published;
  after: Prompt;
  about: PromptAttributes;
  reason: string;
  /** Another user has published first. */
  onConflict: (typed: ReleaseInput) => Promise<void>;
  onPublished: (version: string) => void;
  onClose: () => void;
}

export function Publish({
  name,
  before,
  after,
  about: { description, tags },
  reason,
  onConflict,
  onPublished,
  onClose,
}: Props) {
  const { t } = useTranslation();
  const { entry } = before;
  const [typed, setTyped] = useState<string | null>(null);
  const changes = changesBetween(
    textsOfContent(t, before.version ? { kind: 'prompt', ...before } : null),
    textsOfContent(t, { kind: 'prompt', ...after }),
  );
  const latest = entry?.latest ?? '';
  /** Description and tags belong to no version. Without a number, the server adds none for a content that it has. */
  const staysVersion = changes.length === 0 && latest !== '' && latest === newestOf(entry);
  const version = staysVersion ? latest : (typed ?? nextOf(entry));
  const facts = { ...useNamed(name), version };
  const old = aboutOf(entry);
  return (
    <Change
      name={name}
      title={t('Publish {{name}} in {{place}}?', facts)}
      action={t('Publish to {{place}}', facts)}
      done={staysVersion ? t('Published the description and tags.') : t('Version {{version}} is online.', facts)}
      isReady={staysVersion || isFree(entry, version)}
      back={close =>
        latest ? (
          <RollBack name={name} version={latest} about={old} onClose={close} />
        ) : (
          <Delete name={name} version={version} onClose={close} />
        )
      }
      send={params =>
        post(routeOf('prompt', '/draft'), {
          ...asVersion(params, entry, staysVersion ? undefined : version),
          template: after.template,
          variables: JSON.stringify(after.variables),
          description: description === old.description ? undefined : description,
          bizTags: tags === old.tags ? undefined : tags.replaceAll('，', ','),
        })
      }
      reason={reason}
      onConflict={onConflict}
      onDone={({ isProposed }) => {
        if (!isProposed) onPublished(version);
      }}
      onClose={onClose}
    >
      {!staysVersion && <ReplacesDraft entry={entry} />}
      <AboutChanges before={old} after={{ description, tags }} />
      {changes.length > 0 && (
        <Diffs
          changes={changes}
          labels={[
            before.version ? t('Version {{version}}', { version: before.version }) : t('No version'),
            t('Your draft'),
          ]}
        />
      )}
      {!staysVersion && <NumberField entry={entry} value={version} onChange={setTyped} />}
    </Change>
  );
}
