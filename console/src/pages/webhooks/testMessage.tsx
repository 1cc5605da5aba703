// Sends a test message to a webhook, and shows the response of its receiver.

import { useState } from 'react';
import { useTranslation } from 'react-i18next';
import { post } from '../../api/requests';
import type { Schemas } from '../../api/schema';
import { localizeMessage } from '../../i18n/serverMessages';
import { useBackgroundAction } from '../../ui/backgroundAction';
import { Dialog } from '../../ui/dialogs';
import { MaskedText } from '../../ui/maskedText';
import { HOOKS, type Hook } from './queries';

export function TestButton({ hook }: { hook: Hook }) {
  const { t } = useTranslation();
  const attempt = useBackgroundAction();
  const [isSending, setIsSending] = useState(false);
  const [response, setResponse] = useState<Schemas['ReceiverResponse'] | null>(null);
  const send = async (): Promise<void> => {
    setIsSending(true);
    try {
      setResponse(await post(`${HOOKS}/test`, { number: hook.number }));
    } finally {
      setIsSending(false);
    }
  };
  return (
    <>
      <button type="button" className="button" disabled={isSending} onClick={() => void attempt(send)}>
        {isSending ? t('Sending…') : t('Send test')}
      </button>
      {response && (
        <Dialog
          title={response.isAccepted ? t('Test message delivered') : t('Test message failed')}
          open
          onClose={() => setResponse(null)}
        >
          {response.error && <p className="bad">{localizeMessage(response.error)}</p>}
          {response.answer && <MaskedText text={response.answer} />}
          <div className="row end">
            <button type="button" className="button main" onClick={() => setResponse(null)}>
              {t('Close')}
            </button>
          </div>
        </Dialog>
      )}
    </>
  );
}
