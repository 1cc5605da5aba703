// A gray release in steps: a new text for one client, for a tenth of them, for everybody.

import { Suspense, useState } from 'react';
import { useTranslation } from 'react-i18next';
import type { ConfigName, Variant } from '../../api';
import { part } from '../../lib/part';
import { type Readers, addressesOf, spreadOf } from '../../lib/published';
import { grown, nextStep } from '../../lib/steps';
import { Release } from '../../ui/release';
import { useVariantName } from '../../ui/variant';
import type { Published } from '../config';
import { End, GiveToAll } from './ending';
import { usePublished } from './published';
import { withAddresses } from './variants';

const Difference = part(() => import('../../ui/editor'), 'Difference');

/** So often the page looks whether somebody has published during the trial, ms. */
const WATCH_MS = 5_000;

type Asked = { what: 'stop' | 'all' } | { what: 'next'; addresses: string[] } | null;

export function Rollout({ name, published, variant, found }: { name: ConfigName; published: Published; variant: Variant; found: Readers }) {
  const { t } = useTranslation();
  const who = useVariantName();
  const [asked, setAsked] = useState<Asked>(null);
  // What a dialog shows stays as it is.
  usePublished(name, asked === null && WATCH_MS);
  const { config, canWrite, rights } = published;
  const addresses = [...new Set(found.clients.map(one => one.ip))].sort();
  const reached = addressesOf(variant);
  const next = nextStep(reached.length, addresses.length);
  const shared = { name, published, variant, atOnce: true, onClose: () => setAsked(null) };
  return (
    <section className="release" aria-label={t('Gray release')}>
      <div className="section">
        <h2>{t('Gray release running on {{who}}', { who: who(variant) })}</h2>
        <p>{t('{{current}} of {{all}} clients updated.', { current: spreadOf(found, variant.grayName).have, all: found.listening })}</p>
        {canWrite && (
          <div className="row">
            <button type="button" className="button danger" onClick={() => setAsked(asked ?? { what: 'stop' })}>
              {t('Stop gray release')}
            </button>
            {next !== null && (
              <button type="button" className="button" onClick={() => setAsked(asked ?? { what: 'next', addresses: grown(reached, addresses, next) })}>
                {t('Expand to {{count}} addresses', { count: next })}
              </button>
            )}
            <button type="button" className="button main" onClick={() => setAsked(asked ?? { what: 'all' })}>
              {t('Release to all clients')}
            </button>
          </div>
        )}
      </div>
      {config && config.modifyTime > variant.modifyTime && (
        <div className="note warn" role="status">
          <p>{t('{{user}} published a new stable version after this gray release started.', { user: config.createUser ?? t('another user') })}</p>
        </div>
      )}
      {asked?.what === 'stop' && <End {...shared} />}
      {asked?.what === 'all' && <GiveToAll {...shared} />}
      {asked?.what === 'next' && (
        <Release
          title={t('Expand to {{count}} addresses', { count: asked.addresses.length })}
          action={t('Edit addresses')}
          changes={[withAddresses(name, variant, asked.addresses)]}
          allowed={rights}
          atOnce
          done={t('Updated the addresses of the gray release.')}
          onClose={shared.onClose}
        />
      )}
      <div className="inline-difference">
        <Suspense fallback={<div className="editor" />}>
          <Difference before={config?.content ?? ''} after={variant.content} type={variant.type ?? 'text'} labels={[t('Stable version'), who(variant)]} />
        </Suspense>
      </div>
    </section>
  );
}
