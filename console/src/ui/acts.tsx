// Rows of the audit: on the overview and in the audit log.

import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import type { AuditRow } from '../api';
import { actOf, targetOf } from '../lib/acts';
import { Listed, TargetName, WhenCell, WhoCell, useAbout } from './about';
import { TakeBack } from './back';
import { ChangeDialog } from './change';
import { Columns } from './columns';

export function Acts({ rows, caption }: { rows: AuditRow[]; caption: string }) {
  const { t } = useTranslation();
  const [shown, setShown] = useState<AuditRow | null>(null);
  const [back, setBack] = useState<AuditRow | null>(null);
  const name = back && targetOf(back).config;
  return (
    <>
      <table>
        <caption className="hidden">{caption}</caption>
        <Columns names={[t('When'), t('What'), [t('Action'), 'no-phone'], [t('Who'), 'no-phone'], [t('Difference'), 'hidden']]} />
        <tbody>
          {rows.map(row => (
            <Act key={row.number} row={row} onShow={() => setShown(row)} onBack={() => setBack(row)} />
          ))}
        </tbody>
      </table>
      {back && name && <TakeBack name={name} atMs={back.atMs} onClose={() => setBack(null)} />}
      {shown && <ChangeDialog row={shown} onClose={() => setShown(null)} />}
    </>
  );
}

function Act({ row, onShow, onBack }: { row: AuditRow; onShow: () => void; onBack: () => void }) {
  const { t } = useTranslation();
  const { target, about } = useAbout(row);
  return (
    <tr>
      <WhenCell ms={row.atMs} />
      <th scope="row">
        <TargetName target={target} />
        <span className="under only-phone">
          {t(actOf(row))}, {row.user || row.address}
        </span>
        {about.length > 0 && (
          <span className="under">
            <Listed parts={about} />
          </span>
        )}
      </th>
      <td className="second no-phone nowrap" title={row.action}>
        {t(actOf(row))}
      </td>
      <WhoCell row={row} />
      <td className="n nowrap">
        {target.config && (
          <>
            <button type="button" className="button" onClick={onShow}>
              {t('Difference')}
            </button>
            <button type="button" className="button no-phone" onClick={onBack}>
              {t('Roll back…')}
            </button>
          </>
        )}
      </td>
    </tr>
  );
}
