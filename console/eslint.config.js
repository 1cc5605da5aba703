import js from '@eslint/js';
import hooks from 'eslint-plugin-react-hooks';
import ts from 'typescript-eslint';

// Expressions that yield the text of an error or a warning.
const MESSAGE =
  ":matches(MemberExpression[property.name='message'], CallExpression[callee.name=/^(messageOf|localizeMessage)$/])";
const SEARCH = '/^(includes|startsWith|endsWith|indexOf|search|match|matchAll)$/';

/** Messages are reworded and translated, so no decision may depend on one. */
const NO_DECISIONS_BY_MESSAGE = [
  `CallExpression > MemberExpression.callee[property.name=${SEARCH}] > ${MESSAGE}.object`,
  `CallExpression[callee.property.name=/^(test|exec)$/] > ${MESSAGE}.arguments`,
  `BinaryExpression[operator=/^[!=]==$/][right.value=/\\w \\w/] > ${MESSAGE}.left`,
  // A search for words is a search in a sentence, whatever holds it.
  `CallExpression[callee.property.name=${SEARCH}] > Literal.arguments[value=/[a-z]{2} [a-z]{2}/]`,
].map(selector => ({ selector, message: 'Decide by `ApiError.reason`, `code` or `status`, not by a message.' }));

export default ts.config(
  { ignores: ['dist', 'bundle', 'generated', 'node_modules'] },
  js.configs.recommended,
  ...ts.configs.recommendedTypeChecked.map(config => ({ ...config, files: ['src/**/*.{ts,tsx}'] })),
  {
    files: ['src/**/*.{ts,tsx}'],
    languageOptions: { parserOptions: { projectService: true } },
    plugins: { 'react-hooks': hooks },
    rules: {
      ...hooks.configs.recommended.rules,
      'no-restricted-syntax': ['error', ...NO_DECISIONS_BY_MESSAGE],
      '@typescript-eslint/no-misused-promises': ['error', { checksVoidReturn: { attributes: false } }],
    },
  },
  {
    files: ['*.mjs', 'tests/**/*.mjs'],
    languageOptions: {
      globals: {
        AbortController: 'readonly',
        process: 'readonly',
        console: 'readonly',
        URL: 'readonly',
        fetch: 'readonly',
        document: 'readonly',
        window: 'readonly',
        setTimeout: 'readonly',
        localStorage: 'readonly',
        Buffer: 'readonly',
        URLSearchParams: 'readonly',
      },
    },
  },
);
