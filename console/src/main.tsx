import { QueryClient, QueryClientProvider } from '@tanstack/react-query';
import { StrictMode } from 'react';
import { createRoot } from 'react-dom/client';
import { HashRouter } from 'react-router';
import { ApiError } from './api/requests';
import { App } from './app';
import { initLanguage } from './i18n';
import { keepClicksOnTarget } from './lib/browser/clickRetargeting';
import { ignoreRepeatedGestures } from './lib/browser/repeatedGestures';
import './lib/browser/themeAndDensity';
import './styles/index.css';

const client = new QueryClient({
  defaultOptions: {
    queries: {
      // Retry only network errors and HTTP 503.
      retry: (count, error) => count < 2 && error instanceof ApiError && (error.status === 0 || error.status === 503),
      staleTime: 2_000,
      refetchOnWindowFocus: true,
    },
  },
});

ignoreRepeatedGestures();
keepClicksOnTarget();

void initLanguage().then(() => {
  createRoot(document.getElementById('root')!).render(
    <StrictMode>
      <QueryClientProvider client={client}>
        <HashRouter>
          <App />
        </HashRouter>
      </QueryClientProvider>
    </StrictMode>,
  );
});
