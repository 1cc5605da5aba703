// A config that Undo skips: shows its current version and links to its history.

import { useQuery } from '@tanstack/react-query';
import { Suspense } from 'react';
import { useTranslation } from 'react-i18next';
import { Link } from 'react-router';
import type { ConfigName } from '../../api/configTypes';
import { revealed, withReturnsMarked } from '../../lib/text/invisibleChars';
import { lazyComponent } from '../../lib/browser/lazyImport';
import { configPath } from '../../lib/navigation/paths';
import { fetchNewestVersion } from '../../lib/configs/publishedVersions';
import type { Change } from '../../lib/configs/releases';
import { Failed } from '../queryStates';
import { NamespaceName } from '../namespaceLabels';

const Diff = lazyComponent(() => import('../editor'), 'Diff');

interface Props {
  name: ConfigName;
  grayName?: string;
  /** The result of the release, if known. */
  released?: Change;
  isShown: boolean;
  onLeave: () => void;
}

export function SupersededChange({ name, grayName, released, isShown, onLeave }: Props) {
  const { t } = useTranslation();
  const query = useQuery({
    queryKey: ['published instead', name, grayName],
    queryFn: () => fetchNewestVersion(name, grayName),
    enabled: isShown && released !== undefined,
    gcTime: 0,
  });
  const [before, after] = [released?.after?.content ?? '', query.data?.content ?? ''];
  return (
    <section className="release-change">
      <div className="row between">
        <h3>
          {revealed(name.dataId)}{' '}
          <span className="second">
            <NamespaceName id={name.namespaceId} /> / {revealed([name.groupName, grayName].filter(Boolean).join(' / '))}
          </span>
        </h3>
        <Link className="button" to={`${configPath(name)}/history`} onClick={onLeave}>
          {t('History')}
        </Link>
      </div>
      {query.error && <Failed error={query.error} again={() => void query.refetch()} />}
      {query.isSuccess && before !== after && (
        <Suspense fallback={<div className="editor" />}>
          <Diff
            before={withReturnsMarked(before)}
            after={withReturnsMarked(after)}
            type={query.data?.type ?? 'text'}
            labels={[t('This release'), t('Current version')]}
          />
        </Suspense>
      )}
    </section>
  );
}
