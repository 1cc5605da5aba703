// The two ways to end a gray release: release it to all clients, or stop it.

import { useQuery } from '@tanstack/react-query';
import { useTranslation } from 'react-i18next';
import type { ConfigName, GrayVersion } from '../../api/configTypes';
import { audienceOf, listenersOf } from '../../lib/configs/publishedVersions';
import { changeOf } from '../../lib/configs/releases';
import { Failed } from '../../ui/queryStates';
import { Dialog } from '../../ui/dialogs';
import { Release } from '../../ui/release';
import { useGrayScope } from '../../ui/grayAudience';
import type { Published } from '../config';
import { MissingChange, grayStateOf } from './mergeStableIntoGray';
import { joined, grayReasonOf } from './grayChangeMessages';

interface Props {
  name: ConfigName;
  published: Published;
  gray: GrayVersion;
  onClose: () => void;
}

export function ReleaseToAll({ name, published: { rights }, gray: shown, onClose }: Props) {
  const { t } = useTranslation();
  const who = useGrayScope()(shown);
  const query = useQuery({
    queryKey: ['story', name, shown.grayName],
    queryFn: () => Promise.all([grayStateOf(name, shown.grayName), grayReasonOf(name, shown)]),
    gcTime: 0,
    retry: false,
  });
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
  const [state, reason] = query.data;
  if (!state.base.isCurrent) return <MissingChange name={name} state={state} rights={rights} onClose={onClose} />;
  const { config, gray } = state;
  const { type, encryptedDataKey, secretVersions } = gray;
  return (
    <Release
      title={title}
      action={t('Release to all clients')}
      changes={[
        changeOf(name, config, gray.content, { ...(type && { type }), encryptedDataKey, secretVersions }),
        { ...changeOf(name, gray, null), step: { action: 'promote', grayName: gray.grayName, md5: gray.md5 } },
      ]}
      allowed={rights}
      reason={joined([reason, t('Gray release on {{who}}', { who })])}
      done={t('Released the gray version for {{who}} to all clients.', { who })}
      onClose={onClose}
    >
      <p className="second">
        {t('The gray version for {{who}} becomes the stable version, and the gray release ends.', { who })}{' '}
        {affected > 0 && t('{{count}} more clients will get it.', { count: affected })}
      </p>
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
      changes={[{ ...changeOf(name, gray, null), step: { action: 'stop', grayName: gray.grayName } }]}
      allowed={rights}
      done={t('Stopped the gray release for {{who}}.', { who })}
      onClose={onClose}
    >
      <p className="second">
        {config
          ? t('Its clients return to the stable version.')
          : t('There is no stable version, so its clients can no longer fetch this config.')}
      </p>
    </Release>
  );
}
