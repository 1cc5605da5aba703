// Labels such as `stable`, which clients use to request a version.

import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { put } from '../../api/requests';
import { conflictError } from '../../lib/configs/releases';
import type { AiName } from '../../lib/ai/entries';
import { Change, WithEntry, useNamed } from './changeFlow';
import { pretty } from './untypedJson';
import { type Entry, entryOf, lifecycleKindOf, routeOf } from './entryLoading';

interface Props {
  name: AiName;
  /** Initial form values that override the current labels. */
  first?: Entry['labels'];
  onClose: () => void;
}

export const Labels = (props: Props) => (
  <WithEntry name={props.name} onClose={props.onClose}>
    {entry => <Form {...props} entry={entry} />}
  </WithEntry>
);

function Form({ entry, first, onClose }: Props & { entry: Entry }) {
  const { t } = useTranslation();
  const facts = useNamed(entry);
  const before = new Map(Object.entries(entry.labels));
  /** Only edited labels, to preserve concurrent changes. An empty version removes a label. */
  const [moved, setMoved] = useState(
    () =>
      new Map(
        first ? [...[...before.keys()].map((label): [string, string] => [label, '']), ...Object.entries(first)] : [],
      ),
  );
  const usable = entry.versions
    .filter(one => one.state === 'online' || (one.state === 'offline' && entry.kind !== 'mcpServer'))
    .map(one => one.version);
  const [added, setAdded] = useState({ label: '', version: entry.latest || (usable[0] ?? '') });
  const rows = new Map([...before, ...moved]);
  const label = added.label.trim();
  const labels = Object.fromEntries(
    [...new Map([...rows, [label, added.version]])].filter(([name, version]) => name && version),
  );
  const lost = Object.keys(labels).find(name => !usable.includes(labels[name]!));
  const issue =
    label === 'latest'
      ? t('The label “latest” is set automatically.')
      : lost
        ? t('Select a published version for {{label}}, or remove the label.', { label: lost })
        : '';
  const options = usable.map(version => <option key={version}>{version}</option>);
  return (
    <Change
      name={entry}
      title={t('Labels of {{name}} in {{place}}', facts)}
      action={t('Save labels')}
      done={t('Labels saved.')}
      isReady={issue === '' && pretty(labels) !== pretty(entry.labels)}
      asked={pretty(labels)}
      back={close => <Labels name={entry} first={entry.labels} onClose={close} />}
      send={async params => {
        // The request replaces all labels.
        if (!params.dryRun && pretty((await entryOf(entry))?.labels) !== pretty(entry.labels)) throw conflictError();
        return put(routeOf(lifecycleKindOf(entry), '/labels'), { ...params, labels: JSON.stringify(labels) });
      }}
      onClose={onClose}
    >
      <p className="second">{t('Clients can request a label such as “stable” instead of a version.')}</p>
      {[...rows].map(([name, version]) => (
        <label key={name} className="row">
          <code className="grow">{name}</code>
          {version !== before.get(name) && before.has(name) && <span className="second">{before.get(name)} →</span>}
          <select
            aria-label={t('Version of {{label}}', { label: name })}
            value={version}
            onChange={event => setMoved(new Map([...moved, [name, event.target.value]]))}
          >
            {version !== '' && !usable.includes(version) && <option>{version}</option>}
            {options}
            <option value="">{t('Remove label')}</option>
          </select>
        </label>
      ))}
      {usable.length === 0 ? (
        <p className="second">{t('No version is online, so clients cannot fetch this entry.')}</p>
      ) : (
        <div className="row">
          <input
            className="grow"
            aria-label={t('New label')}
            placeholder={t('New label')}
            maxLength={128}
            value={added.label}
            onChange={event => setAdded({ ...added, label: event.target.value })}
          />
          <select
            aria-label={t('Version of the new label')}
            value={added.version}
            onChange={event => setAdded({ ...added, version: event.target.value })}
          >
            {options}
          </select>
        </div>
      )}
      {issue && (
        <p className="bad" role="alert">
          {issue}
        </p>
      )}
    </Change>
  );
}
