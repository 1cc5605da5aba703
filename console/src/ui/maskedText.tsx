// Texts and values that are shown without their passwords, until the user asks for them.

import { type ReactNode, useMemo, useState } from 'react';
import { useTranslation } from 'react-i18next';
import { masked, maskedValue } from '../lib/secrets/passwordMasking';
import '../styles/masking.css';

/** The bar above content with masked passwords. `children` add details. */
export function MaskBar({
  isShown,
  onChange,
  children,
}: {
  isShown: boolean;
  onChange: (isShown: boolean) => void;
  children?: ReactNode;
}) {
  const { t } = useTranslation();
  return (
    <p className="cover-bar">
      {children}
      <button type="button" className="button plain" onClick={() => onChange(!isShown)}>
        {isShown ? t('Hide passwords') : t('Show passwords')}
      </button>
    </p>
  );
}

/** Whether the passwords of `what` are shown. Those of the next one are masked again. */
export function useShown<T>(what: T): [boolean, (isShown: boolean) => void] {
  const [shown, setShown] = useState<{ what: T } | null>(null);
  if (shown && shown.what !== what) setShown(null);
  return [shown?.what === what, isShown => setShown(isShown ? { what } : null)];
}

export function MaskedText({ text, type, label }: { text: string; type?: string; label?: string }) {
  const safe = useMemo(() => masked(text, type), [text, type]);
  const [isShown, show] = useShown(text);
  return (
    <div className="covered-text">
      {safe !== text && <MaskBar isShown={isShown} onChange={show} />}
      <pre className="mono" tabIndex={0} role={label ? 'group' : undefined} aria-label={label}>
        {isShown ? text : safe}
      </pre>
    </div>
  );
}

/** `name` is the key of the value. */
export function MaskedValue({ name, value }: { name: string; value: string }) {
  const { t } = useTranslation();
  const safe = maskedValue(name, value);
  const [isShown, show] = useShown(value);
  if (safe === value) return value;
  return (
    <>
      {isShown ? value : safe}{' '}
      <button
        type="button"
        className="uncover"
        aria-label={isShown ? t('Hide {{name}}', { name }) : t('Show {{name}}', { name })}
        onClick={() => show(!isShown)}
      >
        {isShown ? t('Hide') : t('Show')}
      </button>
    </>
  );
}
