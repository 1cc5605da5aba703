// A gray version that is missing stable changes, and the editor that merges them into it.

import { Suspense, useState } from 'react';
import { useTranslation } from 'react-i18next';
import type { Config, ConfigName, GrayVersion } from '../../api/configTypes';
import { get } from '../../api/requests';
import type { Schemas } from '../../api/schema';
import { normalizeLineEndings, restoreLineEndings } from '../../lib/text/lineEndings';
import { hasConflictMarkers, merge } from '../../lib/text/threeWayMerge';
import { lazyComponent } from '../../lib/browser/lazyImport';
import { type ConfigRights, fetchNewestVersion } from '../../lib/configs/publishedVersions';
import { type GrayStep, changeOf } from '../../lib/configs/releases';
import { Dialog } from '../../ui/dialogs';
import { Release } from '../../ui/release';

const Diff = lazyComponent(() => import('../../ui/editor'), 'Diff');
const Editor = lazyComponent(() => import('../../ui/editor'), 'Editor');

export interface GrayState {
  config: Config | null;
  gray: GrayVersion;
  /** The stable version that the gray version is based on. `md5` is null if it is unknown. */
  base: Schemas['GrayBase'];
}

/** Reads both versions again, because another user may have published since the page was loaded. */
export async function grayStateOf(name: ConfigName, grayName: string): Promise<GrayState> {
  const config = (await fetchNewestVersion(name)) as Config | null;
  const found = await get('v3/console/cs/config/gray', { ...name, grayName, withBase: true });
  if (Array.isArray(found) || !found.base) throw new TypeError('expected one gray version with its base');
  const { base, ...gray } = found;
  return { config, gray, base };
}

export function MissingChangeText({ state: { config, base } }: { state: GrayState }) {
  const { t } = useTranslation();
  if (base.md5 === null) return t('It is unknown which stable version this gray version is based on.');
  return t('After this gray release started, {{user}} published a new stable version.', {
    user: config?.createUser ?? t('another user'),
  });
}

interface Props {
  name: ConfigName;
  state: GrayState;
  rights: ConfigRights;
  onClose: () => void;
}

/** Shown instead of a step that the server would refuse. */
export function MissingChange(props: Props) {
  const { t } = useTranslation();
  const [merging, setMerging] = useState<GrayState | null>(null);
  const { name, state, onClose } = props;
  const { config, gray, base } = state;
  if (merging?.config) return <Merge {...props} state={merging} stable={merging.config} />;
  const isEncrypted = Boolean(gray.encryptedDataKey) || name.dataId.startsWith('cipher-');
  const canMerge = config !== null && !isEncrypted;
  return (
    <Dialog title={t('The gray version is missing a change')} open wide onClose={onClose}>
      <div className="stack">
        <p className="warn">
          <MissingChangeText state={state} />{' '}
          {canMerge
            ? t('Merge both versions first, so that no client loses a change.')
            : t('Stop the gray release, and start it again from the current version.')}
        </p>
        <div className="inline-difference">
          <Suspense fallback={<div className="editor" />}>
            <Diff
              before={base.content ?? gray.content}
              after={config?.content ?? ''}
              type={gray.type ?? 'text'}
              labels={[base.content === null ? t('Gray version') : t('Earlier stable version'), t('Stable version')]}
            />
          </Suspense>
        </div>
        <div className="row end">
          <button type="button" className="button" onClick={onClose}>
            {t('Cancel')}
          </button>
          {canMerge && (
            <button type="button" className="button main" onClick={() => setMerging(state)}>
              {t('Merge into the gray version…')}
            </button>
          )}
        </div>
      </div>
    </Dialog>
  );
}

function Merge({ name, state: { gray, base }, stable, rights, onClose }: Props & { stable: Config }) {
  const { t } = useTranslation();
  // Without the base, every difference is a conflict.
  const [merged] = useState(() =>
    merge(
      normalizeLineEndings(gray.content),
      normalizeLineEndings(base.content ?? ''),
      normalizeLineEndings(stable.content),
      { mine: t('Gray version'), theirs: t('Stable version') },
    ),
  );
  const [text, setText] = useState(merged.text);
  const hasConflicts = merged.conflicts > 0 && hasConflictMarkers(text);
  const content = restoreLineEndings(gray.content, text);
  const step: GrayStep = { action: 'put', grayName: gray.grayName, content, md5: gray.md5, baseMd5: stable.md5 };
  return (
    <Release
      title={t('Merge the stable changes into the gray version')}
      action={t('Update gray version')}
      changes={hasConflicts ? [] : [{ ...changeOf(name, gray, content), step }]}
      namespaces={[name.namespaceId]}
      asked={text}
      isReady={!hasConflicts}
      allowed={rights}
      done={t('Updated the gray version. You can now expand it or release it to all clients.')}
      onClose={onClose}
    >
      <div className="inline-difference">
        <Suspense fallback={<div className="editor" />}>
          <Editor
            text={merged.text}
            type={gray.type ?? 'text'}
            label={t('Content of {{name}}', { name: name.dataId })}
            onChange={read => setText(read())}
          />
        </Suspense>
      </div>
      {hasConflicts && (
        <p className="warn" role="alert">
          {t('Resolve all conflicts first.')}
        </p>
      )}
    </Release>
  );
}
