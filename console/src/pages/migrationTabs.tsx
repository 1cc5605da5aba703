import { useTranslation } from 'react-i18next';
import { useParams } from 'react-router';
import { PageHeader, Tabs } from '../ui/pageHeader';
import { LiveSync } from './liveSync';
import { Import } from './import';

/** The migration page: import and live sync. */
export function Migration() {
  const { t } = useTranslation();
  const { tab } = useParams();
  const tabs = [
    { to: '/migration', name: t('Import') },
    { to: '/migration/following', name: t('Live sync') },
  ];
  return (
    <>
      <PageHeader title={t('Migration')} about={t('Migrate from Nacos or r-nacos to this cluster.')} />
      <Tabs label={t('Migration')} tabs={tabs} />
      {tab === 'following' ? <LiveSync /> : <Import />}
    </>
  );
}
