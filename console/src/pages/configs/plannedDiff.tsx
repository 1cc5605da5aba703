// The diff that the dry run of an import or a clone has for one config.

import { useQuery } from '@tanstack/react-query';
import { useId } from 'react';
import { useTranslation } from 'react-i18next';
import type { ConfigName } from '../../api/configTypes';
import { fetchNewestVersion } from '../../lib/configs/publishedVersions';
import { formatOf } from '../../lib/environments/keyValueParsing';
import { revealed, withReturnsMarked } from '../../lib/text/invisibleChars';
import { contentAfter } from '../../lib/text/unifiedDiff';
import { Diff } from '../../ui/editor';
import { MaskBar, useShown } from '../../ui/maskedText';
import { Loaded } from '../../ui/queryStates';
import { UnaffectedClients } from '../../ui/release/preview';

/** Only entire contents show which values are passwords, so the diff is applied to the current version. */
export function PlannedDiff({ name, diff }: { name: ConfigName; diff: string }) {
  const { t } = useTranslation();
  const id = useId();
  const query = useQuery({
    queryKey: ['planned diff', id, name, diff],
    queryFn: async () => {
      const current = await fetchNewestVersion(name);
      const before = current?.content ?? '';
      return { before, after: contentAfter(before, diff), type: formatOf(current?.type ?? null, name.dataId) };
    },
    staleTime: 'static',
    gcTime: 0,
    retry: false,
  });
  return (
    <div className="release-change">
      <UnaffectedClients name={name} />
      <Loaded query={query}>
        {({ before, after, type }) =>
          after === null ? (
            <UnmaskedDiff diff={diff} />
          ) : (
            <Diff
              before={withReturnsMarked(before)}
              after={withReturnsMarked(after)}
              type={type}
              labels={[t('Current version'), t('After')]}
            />
          )
        }
      </Loaded>
    </div>
  );
}

function UnmaskedDiff({ diff }: { diff: string }) {
  const { t } = useTranslation();
  const [isShown, show] = useShown(diff);
  return (
    <div className="covered-text">
      <MaskBar isShown={isShown} onChange={show}>
        {t('This diff is shortened or outdated, so its passwords cannot be masked.')}
      </MaskBar>
      {isShown && <pre className="mono">{revealed(diff.replaceAll('\r\n', '\n'))}</pre>}
    </div>
  );
}
