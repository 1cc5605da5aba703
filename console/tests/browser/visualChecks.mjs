// What a person sees wrong on a page, measured there.
import assert from 'node:assert/strict';
import { fits, isAccessible, shoot, until } from './server.mjs';

/**
 * Elements of a page that nobody has styled: with the font, the grey or the frame that the browser gives to fields and
 * buttons, or on a light ground in the dark.
 */
export const unstyled = page =>
  page.evaluate(() => {
    const isDark = document.documentElement.dataset.theme === 'dark';
    const fonts = new Set(
      ['--sans', '--mono'].map(name => {
        const probe = document.body.appendChild(document.createElement('i'));
        probe.style.fontFamily = `var(${name})`;
        const font = window.getComputedStyle(probe).fontFamily;
        probe.remove();
        return font;
      }),
    );
    const light = colour => {
      const [red, green, blue, alpha = 1] = (colour.match(/[\d.]+/g) ?? []).map(Number);
      return colour.startsWith('rgb') && alpha > 0.3 && (red + green + blue) / 3 > 150;
    };
    /** Fields and buttons; and every part of what a library has drawn. */
    const shown = [...document.querySelectorAll('button, input, select, textarea, .cm-editor *, .uplot *')].filter(
      one => one.checkVisibility() && one.getClientRects().length > 0,
    );
    return shown.flatMap(one => {
      const style = window.getComputedStyle(one);
      const wrong = [
        !fonts.has(style.fontFamily) && `font ${style.fontFamily.slice(0, 30)}`,
        /inset|outset/.test(style.borderTopStyle) && `frame ${style.borderTopStyle}`,
        one.type === 'file' &&
          /inset|outset/.test(window.getComputedStyle(one, '::file-selector-button').borderTopStyle) &&
          'frame of the button of a file field',
        style.backgroundColor === 'rgb(239, 239, 239)' && 'ground of a native button',
        style.backgroundImage.includes('gradient') && 'gradient',
        isDark &&
          light(style.backgroundColor) &&
          !one.matches('.button.main, .button.final, :checked') &&
          `light ground ${style.backgroundColor}`,
      ].filter(Boolean);
      return wrong.length ? [`${one.outerHTML.slice(0, 120)}: ${wrong.join(', ')}`] : [];
    });
  });

/**
 * Texts that cannot be read as they were written: words that go on in the next line, buttons of two lines, hints that are
 * longer than their field, and texts that touch the next one. Long names may be broken.
 */
export const unreadable = page =>
  page.evaluate(() => {
    const LONG = 24;
    const isShown = one =>
      one.checkVisibility({ visibilityProperty: true }) &&
      !one.closest('.cm-editor, pre, code, script, style, .hidden, .skip, option');
    // An element and its text begin at almost the same height.
    const linesOf = range => {
      const tops = [...range.getClientRects()]
        .filter(part => part.width > 0)
        .map(part => part.top)
        .sort((one, other) => one - other);
      return tops.filter((top, at) => at === 0 || top - tops[at - 1] > 4).length;
    };
    const found = [];
    const texts = document.createTreeWalker(document.body, window.NodeFilter.SHOW_TEXT);
    const range = document.createRange();
    for (let node = texts.nextNode(); node; node = texts.nextNode()) {
      if (!isShown(node.parentElement)) continue;
      // A line may end after each Chinese character, and after a hyphen, a slash or a colon.
      for (const { 0: word, index } of node.data.matchAll(/[\p{L}\p{N}_.@]+/gu)) {
        if (word.length > LONG || /\p{Script=Han}/u.test(word)) continue;
        range.setStart(node, index);
        range.setEnd(node, index + word.length);
        if (linesOf(range) > 1) found.push(`broken word: ${word}`);
      }
    }
    for (const button of document.querySelectorAll('.button')) {
      range.selectNodeContents(button);
      if (isShown(button) && button.textContent.length <= LONG && linesOf(range) > 1)
        found.push(`broken button: ${button.textContent}`);
    }
    const pen = document.createElement('canvas').getContext('2d');
    for (const field of document.querySelectorAll('input[placeholder]')) {
      const style = window.getComputedStyle(field);
      pen.font = style.font;
      const room = field.clientWidth - parseFloat(style.paddingLeft) - parseFloat(style.paddingRight);
      if (isShown(field) && pen.measureText(field.placeholder).width > room + 1)
        found.push(`cut hint: ${field.placeholder}`);
    }
    for (const button of document.querySelectorAll('td .button + .button')) {
      const [one, other] = [button.previousElementSibling, button].map(each => each.getBoundingClientRect());
      if (isShown(button) && one.bottom > other.top && other.left - one.right < 8)
        found.push(`touches the next one: ${button.textContent}`);
    }
    return [...new Set(found)];
  });

/** Nothing is unstyled or unreadable. */
export async function looksRight(page, what) {
  assert.deepEqual(await unstyled(page), [], what);
  assert.deepEqual(await unreadable(page), [], what);
}

/** Both texts are in the window, in equal halves, and no part of a line is out of sight. */
export async function areHalves(page) {
  let sizes;
  const look = async () => {
    sizes = await page.evaluate(() =>
      [...document.querySelectorAll('.cm-merge-a, .cm-merge-b')].map(half => {
        const { left, right, top, width } = half.getBoundingClientRect();
        const text = half.querySelector('.cm-content');
        return {
          isIn: left >= 0 && right <= window.innerWidth && top >= 0 && top < window.innerHeight,
          width,
          cut: text.scrollWidth - text.clientWidth,
        };
      }),
    );
    return (
      sizes.length === 2 &&
      sizes.every(one => one.isIn && one.cut <= 1) &&
      Math.abs(sizes[0].width - sizes[1].width) < 3
    );
  };
  await until(() => `two halves: ${JSON.stringify(sizes)}`, look);
}

/** Takes a screenshot, and checks the accessibility, the styles and the width of a page. */
export async function looksGood(page, name) {
  await shoot(page, name);
  await isAccessible(page);
  await looksRight(page, name);
  await fits(page, name);
}
