/** A real browser for tests: the Chromium on PATH. */
import { type Browser, chromium } from 'playwright-core';
import { hasProgram, run } from './child-processes.ts';

/** Nothing but what the test asks for leaves the machine. */
const ARGUMENTS: readonly string[] = [
  '--headless',
  '--no-sandbox',
  '--disable-gpu',
  '--disable-quic',
  '--no-first-run',
  '--disable-background-networking',
  '--disable-component-update',
  '--disable-sync',
];

/** A running browser, or why there can be none on this machine. */
export async function startChromium(): Promise<{ browser: Browser } | { missing: string }> {
  if (!hasProgram('chromium')) return { missing: 'Chromium is not installed: run scripts/install-services' };
  const executablePath = (await run('sh', ['-c', 'command -v chromium'])).trim();
  try {
    return { browser: await chromium.launch({ executablePath, args: [...ARGUMENTS] }) };
  } catch (error) {
    return { missing: `Chromium does not start here: ${String(error)}` };
  }
}
