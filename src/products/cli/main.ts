#!/usr/bin/env node
/** The command `millrace`. Node's compile cache serves only the modules that load after it is enabled. */
import { Module } from 'node:module';

(Module as { enableCompileCache?: () => unknown }).enableCompileCache?.();
const { runProcess } = await import('./run-process.ts');
await runProcess(process.argv.slice(2));
