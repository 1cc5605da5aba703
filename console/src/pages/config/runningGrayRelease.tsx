// A running gray release: the stable and the gray version side by side, each with its clients, and the next steps.

import { keepPreviousData, useQuery } from '@tanstack/react-query';
import { Suspense, useState } from 'react';
import { useTranslation } from 'react-i18next';
import type { ConfigName, GrayVersion } from '../../api/configTypes';
import { lazyComponent } from '../../lib/browser/lazyImport';
import { type Audience, type Listeners, audienceOf } from '../../lib/configs/publishedVersions';
import { Time } from '../../ui/timestamp';
import { useGrayScope } from '../../ui/grayAudience';
import type { Published } from '../config';
import { StopGrayRelease, ReleaseToAll } from './endGrayRelease';
import { usePublished } from './publishedState';
import { Expand, canExpand } from './expandGrayRelease';
import { MissingChange, MissingChangeText, grayStateOf } from './mergeStableIntoGray';

const Diff = lazyComponent(() => import('../../ui/editor'), 'Diff');

/** How often the page checks for a new stable version, ms. */
const WATCH_MS = 5_000;

type Asked = { what: 'stop' | 'all' | 'next' | 'merge' } | null;

export function Rollout({
  name,
  published,
  gray,
  found,
}: {
  name: ConfigName;
  published: Published;
  gray: GrayVersion;
  found: Listeners;
}) {
  const { t } = useTranslation();
  const who = useGrayScope()(gray);
  const [asked, setAsked] = useState<Asked>(null);
  // Keep the data stable while a dialog is open.
  usePublished(name, asked === null && WATCH_MS);
  const { config, grayVersions, canWrite, rights } = published;
  const state = useQuery({
    queryKey: ['gray base', name, gray.grayName, gray.modifyTime, config?.md5],
    queryFn: () => grayStateOf(name, gray.grayName),
    retry: false,
    placeholderData: keepPreviousData,
  }).data;
  const shared = { name, published, gray, onClose: () => setAsked(null) };
  return (
    <section
      className="release"
      aria-label={grayVersions.length > 1 ? t('Gray version for {{who}}', { who }) : t('Gray release')}
    >
      <div className="section">
        <h2>{t('Gray release running on {{who}}', { who })}</h2>
        {canWrite && (
          <div className="row">
            <button type="button" className="button danger" onClick={() => setAsked(asked ?? { what: 'stop' })}>
              {t('Stop gray release…')}
            </button>
            {canExpand(gray) && (
              <button type="button" className="button" onClick={() => setAsked(asked ?? { what: 'next' })}>
                {t('Expand…')}
              </button>
            )}
            <button type="button" className="button main" onClick={() => setAsked(asked ?? { what: 'all' })}>
              {t('Release to all clients…')}
            </button>
          </div>
        )}
      </div>
      {state && !state.base.isCurrent && (
        <div className="note warn" role="status">
          <p>
            <MissingChangeText state={state} />
          </p>
          {canWrite && (
            <button type="button" className="button" onClick={() => setAsked(asked ?? { what: 'merge' })}>
              {t('Review the change…')}
            </button>
          )}
        </div>
      )}
      {asked?.what === 'merge' && state && (
        <MissingChange name={name} state={state} rights={rights} onClose={shared.onClose} />
      )}
      {asked?.what === 'stop' && <StopGrayRelease {...shared} />}
      {asked?.what === 'all' && <ReleaseToAll {...shared} />}
      {asked?.what === 'next' && <Expand {...shared} rights={rights} />}
      <div className="gray-sides">
        <Side
          title={t('Stable version')}
          scope={t('All other clients')}
          publishedMs={config?.modifyTime}
          audience={audienceOf(found, '', grayVersions.length)}
        />
        <Side
          title={t('Gray version')}
          scope={who}
          publishedMs={gray.modifyTime}
          audience={audienceOf(found, gray.grayName, grayVersions.length)}
          isGray
        />
      </div>
      <div className="inline-difference">
        <Suspense fallback={<div className="editor" />}>
          <Diff
            before={config?.content ?? ''}
            after={gray.content}
            type={gray.type ?? 'text'}
            labels={[t('Stable version'), t('Gray version')]}
          />
        </Suspense>
      </div>
    </section>
  );
}

export function useClientCount(): (audience: Audience) => string {
  const { t } = useTranslation();
  return ({ count, isExact }) =>
    isExact ? t('{{count}} clients', { count }) : t('at least {{count}} clients', { count });
}

/** `publishedMs` is missing if there is no such version. */
function Side({
  title,
  scope,
  publishedMs,
  audience,
  isGray = false,
}: {
  title: string;
  scope: string;
  publishedMs?: number;
  audience: Audience;
  isGray?: boolean;
}) {
  const { t } = useTranslation();
  const clients = useClientCount()(audience);
  return (
    <div role="group" aria-label={title} className={isGray ? 'is-gray' : undefined}>
      <h3>{title}</h3>
      <p>
        <strong className="count">{clients}</strong>{' '}
        {audience.outdated > 0 && (
          <span className="warn">{t('{{count}} not updated yet', { count: audience.outdated })}</span>
        )}
      </p>
      <p className="second">{scope}</p>
      <p className="help">
        {publishedMs === undefined ? (
          t('No stable version')
        ) : (
          <>
            {t('Last modified')} <Time ms={publishedMs} />
          </>
        )}
      </p>
    </div>
  );
}
