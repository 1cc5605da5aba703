// The two ends of a variant: everybody gets its text, or its clients get the text for everyone else.

import { useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import type { Config, ConfigName, Variant } from '../../api';
import { plain, withEndsOf } from '../../lib/ends';
import { choose, merge } from '../../lib/merge';
import { newest } from '../../lib/published';
import { changeOf } from '../../lib/release';
import { Failed } from '../../ui/loaded';
import { Dialog } from '../../ui/parts';
import { Release } from '../../ui/release';
import { useVariantName } from '../../ui/variant';
import type { Published } from '../config';
import { joined, storyOf } from './story';

interface Props {
  name: ConfigName;
  published: Published;
  variant: Variant;
  /** The page shows the difference already. */
  atOnce?: boolean;
  onClose: () => void;
}

/** What becomes of changes that were published since the variant began. At lines that both have changed, `mine` are the variant's. */
type Kept = 'mine' | 'theirs' | 'none';

/** Somebody may have published since the page was loaded. */
async function presentOf(name: ConfigName, shown: Variant) {
  const [config, found] = await Promise.all([newest(name), newest(name, shown.grayName)]);
  const variant = (found as Variant | null) ?? shown;
  return { config: config as Config | null, variant, ...(await storyOf(name, variant)) };
}

export function GiveToAll({ name, published: { rights }, variant: shown, atOnce, onClose }: Props) {
  const { t } = useTranslation();
  const who = useVariantName()(shown);
  const [kept, setKept] = useState<Kept>('theirs');
  const query = useQuery({ queryKey: ['story', name, shown.grayName], queryFn: () => presentOf(name, shown), gcTime: 0 });
  const title = t('Give the text of {{who}} to everybody?', { who });
  if (!query.data) {
    return (
      query.error && (
        <Dialog title={title} open onClose={onClose}>
          <Failed error={query.error} again={() => void query.refetch()} />
        </Dialog>
      )
    );
  }
  const { config, variant, reason, base } = query.data;
  const { type, encryptedDataKey } = variant;
  const isOlder = config !== null && base !== null && plain(base) !== plain(config.content);
  // Encrypted texts have no lines to put together.
  const merged = isOlder && !encryptedDataKey && !name.dataId.startsWith('cipher-') ? merge(plain(variant.content), plain(base), plain(config.content), { mine: 'variant', theirs: 'published' }) : null;
  const content = merged && kept !== 'none' ? withEndsOf(variant.content, merged.conflicts > 0 ? choose(merged.text, kept) : merged.text) : variant.content;
  const together: [Kept, string][] = merged?.conflicts
    ? [
        ['theirs', t('Put both together. Where both have changed a line, keep the published one')],
        ['mine', t('Put both together. Where both have changed a line, take that of the variant')],
      ]
    : [['theirs', t('Put both together')]];
  return (
    <Release
      title={title}
      action={t('Give it to everybody')}
      changes={[changeOf(name, config, content, { ...(type && { type }), encryptedDataKey }), changeOf(name, variant, null)]}
      asked={kept}
      allowed={rights}
      atOnce={atOnce && !isOlder && variant.md5 === shown.md5}
      reason={joined([reason, t('Tried on {{who}}', { who })])}
      done={t('Everybody gets the text of {{who}} now.', { who })}
      onClose={onClose}
    >
      <p className="second">{t('All clients get the text of {{who}}, and the variant ends.', { who })}</p>
      {isOlder && (
        <fieldset className="stack">
          <legend className="warn">{t('{{user}} has published another text since this variant began.', { user: config.createUser ?? t('somebody') })}</legend>
          {merged &&
            [...together, ['none', t('Take the text of the variant as it is. The later changes are lost')] as const].map(([one, label]) => (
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

export function End({ name, published: { config, rights }, variant, atOnce, onClose }: Props) {
  const { t } = useTranslation();
  const who = useVariantName()(variant);
  return (
    <Release
      title={t('End this variant?')}
      action={t('End the variant')}
      danger
      changes={[changeOf(name, variant, null)]}
      allowed={rights}
      atOnce={atOnce}
      done={t('The variant for {{who}} has ended.', { who })}
      onClose={onClose}
    >
      <p className="second">{config ? t('Its clients will get the text for everyone else.') : t('Its clients will find nothing: there is no text for everyone else.')}</p>
    </Release>
  );
}
