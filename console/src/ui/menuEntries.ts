// The entries of the menu that a user has, and the pages that belong to each of them.

import { useTranslation } from 'react-i18next';
import { useRights, useSession } from '../session';
import type { IconName } from './icons';

export interface PageLink {
  to: string;
  name: string;
}

export interface Entry extends PageLink {
  icon: IconName;
  /** First parts of the addresses that belong to it. */
  owns: string[];
  /** Pages that are beside each other; the entry opens the first one. */
  tabs?: PageLink[];
}

const firstOf = (path: string): string => path.split('/')[1] ?? '';

export const isIn = (entry: Entry, path: string): boolean => entry.owns.includes(firstOf(path));

/** The tab of an entry that shows this address, or a page below it. */
export const tabOf = (entry: Entry | undefined, path: string): PageLink | undefined =>
  entry?.tabs?.find(({ to }) => firstOf(to) === firstOf(path));

/** The main entries and the administration entries. */
export function useMenu(): [Entry[], Entry[]] {
  const { t } = useTranslation();
  const { isAdministrator } = useSession();
  const rights = useRights();
  const [configs, services, ai] = [rights.any('r', 'config'), rights.any('r', 'naming'), rights.any('r', 'ai')];
  const secrets = rights.listsSecrets() && { to: '/secrets', name: t('Secrets') };
  const ofConfigs = secrets ? [{ to: '/configs', name: t('Configs') }, secrets] : undefined;
  const ofAdministration = [
    { to: '/cluster', name: t('Cluster') },
    { to: '/webhooks', name: t('Webhooks') },
    { to: '/migration', name: t('Migration') },
  ];
  const daily: (Entry | false)[] = [
    { to: '/', icon: 'overview', name: t('Overview'), owns: [''] },
    configs
      ? { to: '/configs', icon: 'configs', name: t('Configs'), owns: ['configs', 'config', 'secrets'], tabs: ofConfigs }
      : secrets && { ...secrets, icon: 'configs', owns: ['secrets'] },
    services && { to: '/services', icon: 'services', name: t('Services'), owns: ['services', 'service'] },
    services && { to: '/machines', icon: 'machines', name: t('Machines'), owns: ['machines'] },
    isAdministrator && { to: '/clients', icon: 'clients', name: t('Clients'), owns: ['clients', 'client'] },
    (configs || ai || secrets) && { to: '/proposals', icon: 'proposals', name: t('Proposals'), owns: ['proposals'] },
    ai && { to: '/ai', icon: 'ai', name: 'AI', owns: ['ai'] },
    { to: '/activity', icon: 'activity', name: t('Activity'), owns: ['activity'] },
  ];
  const setUp: (Entry | false)[] = [
    { to: '/namespaces', icon: 'namespaces', name: t('Namespaces'), owns: ['namespaces'] },
    isAdministrator && { to: '/access', icon: 'access', name: t('Access'), owns: ['access'] },
    isAdministrator && { to: '/backups', icon: 'backups', name: t('Backups'), owns: ['backups'] },
    isAdministrator && {
      to: '/cluster',
      icon: 'settings',
      name: t('Administration'),
      owns: ofAdministration.map(({ to }) => firstOf(to)),
      tabs: ofAdministration,
    },
  ];
  return [daily.filter(entry => entry !== false), setUp.filter(entry => entry !== false)];
}
