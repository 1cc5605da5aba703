import { useTranslation } from 'react-i18next';
import { useParams } from 'react-router';
import { PageHeader, Tabs } from '../ui/pageHeader';
import { Busiest } from './clients/busiest';
import { Connected } from './clients/connected';
import { Limits } from './clients/rateLimits';

export function Clients() {
  const { t } = useTranslation();
  const { tab = '' } = useParams();
  const pages = [
    { tab: '', name: t('Connected'), Page: Connected },
    { tab: 'busiest', name: t('Top clients'), Page: Busiest },
    { tab: 'limits', name: t('Rate limits'), Page: Limits },
  ];
  const Page = pages.find(page => page.tab === tab)?.Page ?? Connected;
  return (
    <>
      <PageHeader title={t('Clients')} />
      <Tabs
        label={t('Clients')}
        tabs={pages.map(page => ({ to: page.tab ? `/clients/${page.tab}` : '/clients', name: page.name }))}
      />
      <Page />
    </>
  );
}
