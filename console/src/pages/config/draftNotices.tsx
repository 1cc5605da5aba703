// Notices above the editor for a draft that concurrent changes affect: conflicting fields, a deleted config, an ended gray release.

import { useTranslation } from 'react-i18next';
import { Link } from 'react-router';
import type { Config, ConfigName } from '../../api/configTypes';
import { scrollIntoViewRef } from '../../lib/browser/scrollIntoView';
import { ATTRIBUTE_OF } from '../../lib/configs/draftFields';
import { type DraftName, loadDraft, saveDraft } from '../../lib/configs/drafts';
import { configPath } from '../../lib/navigation/paths';
import { normalizeLineEndings } from '../../lib/text/lineEndings';
import { revealed } from '../../lib/text/invisibleChars';
import { merge } from '../../lib/text/threeWayMerge';
import { useBackgroundAction } from '../../ui/backgroundAction';
import { useAttributeLabel } from '../../ui/release/preview';
import type { DraftState } from './editorState';

export function FieldConflicts({ writing }: { writing: DraftState }) {
  const { t } = useTranslation();
  const labelOf = useAttributeLabel();
  const shown = (value: string): string => (value === '' ? t('(none)') : revealed(value));
  return writing.conflicts.map(({ field, published, mine, merged }) => {
    const choice = (label: string, value: string) => (
      <button type="button" className="button" onClick={() => writing.resolveConflict(field, value)}>
        {label}
      </button>
    );
    return (
      <div key={field} className="note warn choices" role="alert" ref={scrollIntoViewRef}>
        <p>
          <strong>
            {t('{{field}}: another value was published while you were editing.', {
              field: labelOf(ATTRIBUTE_OF[field]),
            })}
          </strong>{' '}
          {t('Published: “{{published}}”. Your draft: “{{mine}}”.', { published: shown(published), mine: shown(mine) })}
        </p>
        {merged !== undefined && choice(t('Keep both changes'), merged)}
        {choice(t('Use my value'), mine)}
        {choice(t('Use published value'), published)}
      </div>
    );
  });
}

export function DeletedConfigNotice({ name }: { name: ConfigName }) {
  const { t } = useTranslation();
  return (
    <div className="note warn choices" role="alert" ref={scrollIntoViewRef}>
      <p>
        <strong>{t('This config was deleted after you started your draft.')}</strong>{' '}
        {t('Your draft is kept. Publishing it creates the config again.')}
      </p>
      <Link className="button" to={`${configPath(name)}/history`}>
        {t('View deletion')}
      </Link>
    </div>
  );
}

interface EndedProps {
  stableName: DraftName;
  config: Config | null;
  writing: DraftState;
}

export function EndedGrayNotice({ stableName, config, writing }: EndedProps) {
  const { t } = useTranslation();
  const attempt = useBackgroundAction();

  /** Moves only the unpublished edits. The rest of a stopped gray version must not reach all clients. */
  const moveToStableDraft = (): Promise<void> => {
    const base = config?.content ?? '';
    const stable = loadDraft(stableName) ?? { md5: config?.md5 ?? '', base, text: normalizeLineEndings(base), at: 0 };
    const labels = { mine: t('your draft'), theirs: config?.createUser ?? t('another user') };
    const text = stable.text === '' ? writing.now() : merge(writing.now(), writing.original, stable.text, labels).text;
    const fields = config ? writing.edits.values : writing.fields;
    saveDraft(stableName, { ...stable, ...fields, text, at: Date.now() });
    if (loadDraft(stableName)?.text !== text)
      return Promise.reject(new Error(t('The browser cannot store the draft. Copy your changes instead.')));
    writing.discard();
    return Promise.resolve();
  };

  return (
    <div className="note warn choices" role="alert" ref={scrollIntoViewRef}>
      <p>
        <strong>{t('This gray release has ended.')}</strong>{' '}
        {t('Your draft is kept. To publish your changes, move them to the stable version.')}
      </p>
      <button type="button" className="button" onClick={() => void attempt(moveToStableDraft)}>
        {t('Move my changes to the stable version')}
      </button>
    </div>
  );
}
