// The last hour as rates, and below them what has happened.

import { useTranslation } from 'react-i18next';
import { Link } from 'react-router';
import { Load, useLoad } from '../../ui/load';

export function Hour() {
  const { t } = useTranslation();
  const { data } = useLoad('hour', {});
  if (!data) return null;
  return (
    <>
      <div className="section">
        <h2>{t('Last hour')}</h2>
        <div className="row">
          <Link to="/activity?range=hour">{t('Timeline')}</Link>
          <Link to="/cluster">{t('More charts')}</Link>
        </div>
      </div>
      <Load {...data} to={({ fromMs, toMs }) => `/activity?range=hour&from=${fromMs}&to=${toMs}`} />
    </>
  );
}
