// The shared flow for changing an entry: load its current state, then open the release dialog.

import { useQuery } from '@tanstack/react-query';
import type { ReactNode } from 'react';
import { useTranslation } from 'react-i18next';
import type { Params } from '../../api/requests';
import type { AiName } from '../../lib/ai/entries';
import { useRights } from '../../session';
import { Failed } from '../../ui/queryStates';
import { useNamespaceName } from '../../ui/namespaceLabels';
import { Dialog } from '../../ui/dialogs';
import { Release, type ReleaseProps } from '../../ui/release';
import { type Entry, draftOf, entryOf, paramsOf } from './entryLoading';

type Props = Omit<ReleaseProps<unknown>, 'send' | 'changes' | 'canWrite'> & {
  name: AiName;
  /** Receives the parameters that identify the entry and the release mode. */
  send: (params: Params) => Promise<unknown>;
};

export function Change({ name, send, ...props }: Props) {
  const canWrite = useRights().ai('w', name.namespaceId, name.name);
  return (
    <Release {...props} canWrite={canWrite} send={route => send({ ...paramsOf(name), ...route, withRelease: true })} />
  );
}

/** Parameters that publish a version of a prompt or skill, unless another user has published one since `entry` was read. */
export const asVersion = (params: Params, entry: Entry | null, targetVersion: string | undefined): Params => ({
  ...params,
  targetVersion,
  commitMsg: params.reason,
  publish: true,
  overwrite: draftOf(entry) !== undefined,
  latestVersion: entry?.latest ?? '',
});

/** There is one draft at a time, and a new version begins as one. */
export function ReplacesDraft({ entry }: { entry: Entry | null }) {
  const { t } = useTranslation();
  const draft = draftOf(entry);
  return (
    draft && (
      <p className="warn">{t('This deletes the draft {{version}} on the server.', { version: draft.version })}</p>
    )
  );
}

/** The name of an entry and of its namespace, for texts. */
export function useNamed({ namespaceId, name }: AiName): { name: string; place: string } {
  return { name, place: useNamespaceName()(namespaceId) };
}

/** Loads an entry when a dialog opens. It is not refetched, so the request matches the preview. */
export function WithEntry({
  name: { kind, namespaceId, name },
  onClose,
  children,
}: {
  name: AiName;
  onClose: () => void;
  children: (entry: Entry) => ReactNode;
}) {
  const { t } = useTranslation();
  const query = useQuery({
    queryKey: ['ai', 'to change', kind, namespaceId, name],
    queryFn: () => entryOf({ kind, namespaceId, name }),
    gcTime: 0,
    refetchOnWindowFocus: false,
    refetchOnReconnect: false,
  });
  if (query.data) return children(query.data);
  if (query.isPending) return null;
  return (
    <Dialog title={name} open onClose={onClose}>
      {query.error ? (
        <Failed error={query.error} again={() => void query.refetch()} />
      ) : (
        <p>{t('Nothing is published under this name')}</p>
      )}
      <div className="row end">
        <button type="button" className="button" onClick={onClose}>
          {t('Close')}
        </button>
      </div>
    </Dialog>
  );
}
