// Background actions, such as downloads. On failure, the page shows the error and offers a retry.

import { createContext, useContext, useState } from 'react';
import { useTranslation } from 'react-i18next';
import { useLocation } from 'react-router';
import { messageOf } from '../lib/common/numberAndTimeFormat';

type Work = () => Promise<unknown>;

export const BackgroundActionContext = createContext<(work: Work) => Promise<void>>(async work => void (await work()));

/** Runs the work. The frame of the page shows a failure. */
export const useBackgroundAction = () => useContext(BackgroundActionContext);

interface Failure {
  work: Work;
  why: string;
  /** The page it belongs to: the next one does not show it. */
  path: string;
}

export function useBackgroundActions(): {
  attempt: (work: Work) => Promise<void>;
  failure: Failure | null;
  forget: () => void;
} {
  const { pathname } = useLocation();
  const [failure, setFailure] = useState<Failure | null>(null);
  if (failure && failure.path !== pathname) setFailure(null);
  const attempt = async (work: Work): Promise<void> => {
    setFailure(null);
    try {
      await work();
    } catch (error) {
      setFailure({ work, why: messageOf(error), path: pathname });
    }
  };
  return { attempt, failure: failure?.path === pathname ? failure : null, forget: () => setFailure(null) };
}

export function Failure({
  failure,
  attempt,
  forget,
}: {
  failure: Failure;
  attempt: (work: Work) => Promise<void>;
  forget: () => void;
}) {
  const { t } = useTranslation();
  return (
    <div className="note bad above" role="alert">
      <p>
        <strong>{t('The operation failed.')}</strong> {failure.why}
      </p>
      <button type="button" className="button" onClick={() => void attempt(failure.work)}>
        {t('Try again')}
      </button>
      <button type="button" className="button plain" onClick={forget}>
        {t('Close')}
      </button>
    </div>
  );
}
