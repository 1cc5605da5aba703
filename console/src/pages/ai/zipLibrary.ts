// The parts of zip.js that are loaded when a zip file is first read. They inflate with the decompressor of the browser.

export { BlobReader, ZipReader } from '@zip.js/zip.js/lib/zip-core-custom.js';
