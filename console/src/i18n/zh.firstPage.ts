// The translations that the login page, the frame and the overview need. The build (`translations.ts`) removes all others.
export { zh } from './zh';
