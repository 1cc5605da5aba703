// Publishes a zip file as a skill or as its next version. The browser unpacks it first, to show which files change.

import { useQuery } from '@tanstack/react-query';
import type { TFunction } from 'i18next';
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { useNavigate } from 'react-router';
import { upload } from '../../api/requests';
import { type AiName, aiPath } from '../../lib/ai/entries';
import { formText } from '../../lib/common/formValues';
import { useRights } from '../../session';
import { Loaded } from '../../ui/queryStates';
import { FormDialog, STAY } from '../../ui/dialogs';
import { Field } from '../../ui/formField';
import { Change, ReplacesDraft, asVersion, useNamed } from './changeFlow';
import { Delete } from './delete';
import { Diffs } from './diffs';
import { rowOf, textOf } from './untypedJson';
import { type Entry, entryOf, newestOf, nextOf, routeOf, useContent } from './entryLoading';
import { NumberField, isFree } from './versionNumberField';
import { completed, nextAfter } from './versionNumbers';
import { NamespaceField } from './sharedComponents';
import { RollBack } from './rollback';
import { FRONT_MATTER, changesBetween, textsOfContent } from './comparableTexts';
import { type Files, MAIN, skillIn, unzip } from './zipReader';

interface Read {
  name: string;
  /** The version that the files name; empty if they name none. */
  version: string;
  files: Files;
  zip: File;
}

/** Some registries note the version in this file. */
const META = '_meta.json';

async function read(t: TFunction, zip: File): Promise<Read> {
  const files = skillIn(await unzip(zip));
  const { parseDocument } = await import('yaml');
  const fieldsOf = (yaml = '') => rowOf(parseDocument(yaml, { schema: 'failsafe' }).toJS());
  const block = FRONT_MATTER.exec(files.get(MAIN)!.text ?? '')?.[1] ?? '';
  // The server takes `description: Use when: …` for a text, although it is not YAML. Here each line is read alone then.
  const entries = parseDocument(block).errors.length === 0 ? [block] : block.split(/\n(?=[^\s#-])/);
  const plain = (entry: string) =>
    Object.fromEntries([...entry.matchAll(/^(\w+):(.*)/g)].map(found => [found[1]!, found[2]!]));
  const fields = rowOf(
    Object.assign(
      {},
      ...entries.map(entry => (parseDocument(entry).errors.length === 0 ? fieldsOf(entry) : plain(entry))),
    ),
  );
  const name = textOf(fields.name).trim();
  if (!name || !textOf(fields.description).trim())
    throw new Error(t('SKILL.md must start with a name and a description between two “---” lines.'));
  if (name.length > 64 || !/^[a-z\d]+(-[a-z\d]+)*$/.test(name))
    throw new Error(
      t('The name {{name}} must consist of 1 to 64 lowercase letters, digits and single hyphens.', { name }),
    );
  const version = completed(
    textOf(fields.version) ||
      textOf(rowOf(fields.metadata).version) ||
      textOf(fieldsOf(files.get(META)?.text ?? '').version),
  );
  return { name, version, files, zip };
}

/** `name`: the skill that the file must have. */
export function Upload({ namespaceId, name, onClose }: { namespaceId: string; name?: string; onClose: () => void }) {
  const { t } = useTranslation();
  const rights = useRights();
  const [chosen, setChosen] = useState<Chosen | null>(null);
  if (chosen) return <Review {...chosen} onClose={onClose} />;
  return (
    <FormDialog
      title={name ? t('Upload a new version of {{name}}', { name }) : t('Upload a skill')}
      action={t('Continue')}
      onClose={onClose}
      onDo={async form => {
        const skill = await read(t, form.get('file') as File);
        const named: AiName = {
          kind: 'skill',
          namespaceId: name ? namespaceId : formText(form, 'namespaceId'),
          name: skill.name,
        };
        if (name && skill.name !== name)
          throw new Error(t('This file contains the skill {{other}}, not {{name}}.', { other: skill.name, name }));
        if (!rights.ai('w', named.namespaceId, skill.name))
          throw new Error(t('You do not have permission for the name {{name}}.', { name: skill.name }));
        setChosen({ name: named, skill, first: await entryOf(named) });
        return STAY;
      }}
    >
      <Field name={t('Zip file')} help={t('Must contain a SKILL.md with a name and a description. Up to 10 MiB.')}>
        <input type="file" name="file" accept=".zip" required />
      </Field>
      {!name && <NamespaceField first={namespaceId} />}
      <p className="second">{t('You can review the changed files before publishing.')}</p>
    </FormDialog>
  );
}

interface Chosen {
  name: AiName;
  skill: Read;
  /** The skill on the server when the file was chosen. */
  first: Entry | null;
}

function Review({ name, skill, first, onClose }: Chosen & { onClose: () => void }) {
  const { t } = useTranslation();
  const go = useNavigate();
  // Read again only when another user has published first.
  const { data: entry } = useQuery({
    queryKey: ['ai', 'to replace', name],
    queryFn: () => entryOf(name),
    initialData: first,
    staleTime: Infinity,
    gcTime: 0,
  });
  const latest = entry?.latest ?? '';
  const published = useContent(name, latest);
  const [typed, setTyped] = useState<string | null>(null);
  // A version in the files counts for the server, which raises it if it is not above the published ones.
  const version = skill.version
    ? isFree(entry, skill.version)
      ? skill.version
      : nextAfter([newestOf(entry)])
    : (typed ?? nextOf(entry));
  const facts = { ...useNamed(name), version };
  const changes =
    published.data === undefined
      ? []
      : changesBetween(textsOfContent(t, published.data), textsOfContent(t, { kind: 'skill', ...skill }));
  return (
    <Change
      name={name}
      title={t('Publish {{name}} in {{place}}?', facts)}
      action={t('Publish {{version}}', facts)}
      done={t('Version {{version}} is online.', facts)}
      isReady={changes.length > 0 && isFree(entry, version)}
      asked={latest}
      back={close =>
        latest ? (
          <RollBack name={name} version={latest} onClose={close} />
        ) : (
          <Delete name={name} version={version} onClose={close} />
        )
      }
      send={params => upload(routeOf('skill', '/upload'), { ...asVersion(params, entry, version), version }, skill.zip)}
      onDone={({ isProposed }) => {
        if (!isProposed) void go(aiPath('skill', name.namespaceId, name.name));
      }}
      onClose={onClose}
    >
      <ReplacesDraft entry={entry} />
      <Loaded query={published}>
        {() =>
          changes.length === 0 ? (
            <p>{t('Version {{version}} has the same files. There is nothing to publish.', { version: latest })}</p>
          ) : (
            <Diffs
              changes={changes}
              labels={[latest ? t('Version {{version}}', { version: latest }) : t('No version'), skill.zip.name]}
            />
          )
        }
      </Loaded>
      {changes.length > 0 && !skill.version && <NumberField entry={entry} value={version} onChange={setTyped} />}
      {changes.length > 0 && skill.version && (
        <p className="second">
          {t('The files specify version {{named}}, but will be published as {{version}}.', {
            named: skill.version,
            version,
          })}
        </p>
      )}
    </Change>
  );
}
