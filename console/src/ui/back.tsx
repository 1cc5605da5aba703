// Takes a change of a config back, from wherever it is named: shows first what that does.

import { useQuery } from '@tanstack/react-query';
import { Suspense } from 'react';
import { useTranslation } from 'react-i18next';
import type { ConfigName } from '../api';
import { goBack, wayBack } from '../lib/back';
import { text as textOf } from '../lib/form';
import { exact } from '../lib/format';
import { part } from '../lib/part';
import { useVariantName } from '../pages/config/variants';
import { useRefresh } from '../session';
import { Empty, Loaded } from './loaded';
import { useNamespaceName } from './namespace';
import { Dialog, Field, FormDialog } from './parts';
import { useTell } from './told';

const Difference = part(() => import('./editor'), 'Difference');

/** `atMs`: the change at this moment, as the audit names it; else the last one. */
export function TakeBack({ name, atMs, onClose }: { name: ConfigName; atMs?: number; onClose: () => void }) {
  const { t, i18n } = useTranslation();
  const who = useVariantName();
  const refresh = useRefresh();
  const tell = useTell();
  const place = useNamespaceName()(name.namespaceId);
  const query = useQuery({ queryKey: ['way back', name, atMs], queryFn: () => wayBack(name, atMs), staleTime: Infinity, gcTime: 0 });
  const way = query.data;
  const facts = { name: name.dataId, place };
  const isSame = way?.text === (way?.now?.content ?? null);
  if (!way || isSame) {
    return (
      <Dialog title={t('Roll back {{name}} in {{place}}', facts)} open onClose={onClose} wide>
        <Loaded query={query}>
          {() => (isSame ? <Empty title={t('It has the text from before that change already')} /> : <Empty title={t('The history has no text to go back to')} />)}
        </Loaded>
      </Dialog>
    );
  }
  const { target } = way;
  const goal = target
    ? t('It goes back to the version of {{time}} by {{user}}', { time: exact(target.modifyTime, i18n.language), user: target.srcUser ?? target.srcIp ?? t('somebody') })
    : t('It goes back to the oldest text that the history has');
  return (
    <FormDialog
      title={t('Roll back {{name}} in {{place}}?', facts)}
      action={way.text === null ? t('Delete {{name}}', facts) : t('Roll back {{name}}', facts)}
      danger={way.text === null}
      wide
      onClose={onClose}
      onDo={async form => {
        const undo = await goBack(name, way, textOf(form, 'why'));
        tell({ text: t('{{name}} in {{place}} was rolled back.', facts), undo });
        await refresh();
      }}
    >
      {way.text !== null && <p>{[goal, target?.changeMessage].filter(Boolean).join(': ')}</p>}
      {way.variants.length > 0 && <p className="warn">{t('These clients keep the text of their variant: {{who}}', { who: way.variants.map(who).join('; ') })}</p>}
      {way.later > 0 && <p className="warn">{t('It was changed {{count}} times since then. These changes are taken back, too.', { count: way.later })}</p>}
      {way.text === null && <p>{t('The change has created this config, so it is deleted.')}</p>}
      <Suspense fallback={<div className="editor" />}>
        <Difference before={way.now?.content ?? ''} after={way.text ?? ''} type={way.now?.type ?? 'text'} labels={[t('Published now'), t('After the roll-back')]} />
      </Suspense>
      {way.text !== null && (
        <Field name={t('Why')}>
          <input name="why" maxLength={512} autoFocus />
        </Field>
      )}
    </FormDialog>
  );
}
