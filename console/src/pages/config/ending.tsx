// The two ways to end a gray release: release it to all clients, or stop it.

import { useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import type { Config, ConfigName, GrayVersion } from '../../api';
import { normalizeLineEndings, restoreLineEndings } from '../../lib/ends';
import { resolveConflicts, merge } from '../../lib/merge';
import { audienceOf, newest, listenersOf } from '../../lib/published';
import { changeOf } from '../../lib/release';
import { Failed } from '../../ui/loaded';
import { Dialog } from '../../ui/parts';
import { Release } from '../../ui/release';
import { useGrayScope } from '../../ui/grayscope';
import type { Published } from '../config';
import { joined, grayHistoryOf, hasChangedSince } from './story';

interface Props {
  name: ConfigName;
  published: Published;
  gray: GrayVersion;
  onClose: () => void;
}

/** How to treat stable versions that were published since the gray release began. In a conflict, `mine` is the gray version. */
type Kept = 'mine' | 'theirs' | 'none';

/** Another user may have published since the page was loaded. */
async function presentOf(name: ConfigName, shown: GrayVersion) {
  const [config, found] = await Promise.all([newest(name), newest(name, shown.grayName)]);
  const gray = (found as GrayVersion | null) ?? shown;
  return { config: config as Config | null, gray, ...(await grayHistoryOf(name, gray)) };
}

export function ReleaseToAll({ name, published: { rights }, gray: shown, onClose }: Props) {
  const { t } = useTranslation();
  const who = useGrayScope()(shown);
  const [kept, setKept] = useState<Kept>('theirs');
  const query = useQuery({ queryKey: ['story', name, shown.grayName], queryFn: () => presentOf(name, shown), gcTime: 0 });
  const listeners = useQuery({ queryKey: ['readers', name], queryFn: () => listenersOf(name) }).data;
  const affected = listeners ? audienceOf(listeners, '', 1).count : 0;
  const title = t('Release the gray version for {{who}} to all clients?', { who });
  if (!query.data) {
    return (
      query.error && (
        <Dialog title={title} open onClose={onClose}>
          <Failed error={query.error} again={() => void query.refetch()} />
        </Dialog>
      )
    );
  }
  const { config, gray, reason, base } = query.data;
  const { type, encryptedDataKey, secretVersions } = gray;
  const isOlder = config !== null && base !== null && hasChangedSince(query.data, config);
  // Encrypted content cannot be merged.
  const merged = isOlder && !encryptedDataKey && !name.dataId.startsWith('cipher-') ? merge(normalizeLineEndings(gray.content), normalizeLineEndings(base), normalizeLineEndings(config.content), { mine: 'variant', theirs: 'published' }) : null;
  const content = merged && kept !== 'none' ? restoreLineEndings(gray.content, merged.conflicts > 0 ? resolveConflicts(merged.text, kept) : merged.text) : gray.content;
  const together: [Kept, string][] = merged?.conflicts
    ? [
        ['theirs', t('Merge, and resolve conflicts with the stable version')],
        ['mine', t('Merge, and resolve conflicts with the gray version')],
      ]
    : [['theirs', t('Merge changes')]];
  return (
    <Release
      title={title}
      action={t('Release to all clients')}
      changes={[changeOf(name, config, content, { ...(type && { type }), encryptedDataKey, secretVersions }), changeOf(name, gray, null)]}
      asked={kept}
      allowed={rights}
      reason={joined([reason, t('Gray release on {{who}}', { who })])}
      done={t('Released the gray version for {{who}} to all clients.', { who })}
      onClose={onClose}
    >
      <p className="second">{t('The gray version for {{who}} becomes the stable version, and the gray release ends.', { who })} {affected > 0 && t('{{count}} more clients will get it.', { count: affected })}</p>
      {isOlder && (
        <fieldset className="stack">
          <legend className="warn">{t('After this gray release started, {{user}} published a new stable version.', { user: config.createUser ?? t('another user') })}</legend>
          {merged &&
            [...together, ['none', t('Use the gray version as is, and discard the later changes')] as const].map(([one, label]) => (
              <label key={one} className="pick">
                <input type="radio" name="kept" checked={kept === one} onChange={() => setKept(one)} />
                {label}
              </label>
            ))}
        </fieldset>
      )}
    </Release>
  );
}

export function StopGrayRelease({ name, published: { config, rights }, gray, onClose }: Props) {
  const { t } = useTranslation();
  const who = useGrayScope()(gray);
  return (
    <Release
      title={t('Stop this gray release?')}
      action={t('Stop gray release')}
      danger
      changes={[changeOf(name, gray, null)]}
      allowed={rights}
      done={t('Stopped the gray release for {{who}}.', { who })}
      onClose={onClose}
    >
      <p className="second">{config ? t('Its clients return to the stable version.') : t('There is no stable version, so its clients can no longer fetch this config.')}</p>
    </Release>
  );
}
