import { type MouseEvent, useState } from 'react';
import { useTranslation } from 'react-i18next';

/** The Clipboard API requires TLS or localhost. The legacy fallback works everywhere. */
async function copy(text: string, beside: Element): Promise<void> {
  if (isSecureContext) return navigator.clipboard.writeText(text);
  const field = document.createElement('textarea');
  field.value = text;
  field.className = 'hidden';
  beside.after(field);
  field.select();
  document.execCommand('copy');
  field.remove();
}

export function CopyButton({ text, label }: { text: string; label?: string }) {
  const { t } = useTranslation();
  const [copied, setCopied] = useState('');
  const onClick = (event: MouseEvent): void => void copy(text, event.currentTarget).then(() => setCopied(text));
  return (
    <button type="button" className="button" onClick={onClick}>
      <span aria-live="polite">{copied === text ? t('Copied') : (label ?? t('Copy'))}</span>
    </button>
  );
}

/** Lines for a shell or a file, with a button that copies them. */
export function Command({ text }: { text: string }) {
  return (
    <div className="command">
      <pre tabIndex={0}>{text}</pre>
      <CopyButton text={text} />
    </div>
  );
}
