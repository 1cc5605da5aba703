// With `REWORDED=1`, pages receive the same text for every error of the server. A test that then fails has found a
// decision by a message, in the console or in the test.

/** The text of all errors. Tests that simulate an error use it too. */
export const ERROR_MESSAGE = 'the disk is gone';

export async function rewordErrors(context) {
  if (process.env.REWORDED === '1') await context.addInitScript(replaceFetch, ERROR_MESSAGE);
}

/** Runs in the page. */
function replaceFetch(message) {
  const rewordFailure = (name, value) => {
    const isText = ['message', 'data', 'reason'].includes(name) && typeof value === 'string';
    return isText && value !== '' ? message : value;
  };
  // Imports report errors in successful responses.
  const rewordSuccess = (name, value) => {
    if (name === 'failData') return value.map(item => ({ ...item, message: item.message && message }));
    if (value?.outcome === 'refused') return { ...value, why: message };
    return name === 'brokenOff' && value ? message : value;
  };

  const original = window.fetch;
  window.fetch = async (...request) => {
    const response = await original(...request);
    const isJson = response.headers.get('Content-Type')?.startsWith('application/json');
    if (!isJson) return response.ok ? response : new window.Response(message, response);

    const text = await response.text();
    const isFailure = !response.ok || ![undefined, 0, 200].includes(JSON.parse(text).code);
    const body = JSON.parse(text, isFailure ? rewordFailure : rewordSuccess);
    return new window.Response(JSON.stringify(body), response);
  };
}
