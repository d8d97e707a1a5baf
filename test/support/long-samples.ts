/**
 * Loaded before each test file: arrays and texts of properties become as long as their `maxLength` says. By default
 * fast-check stops at ten or so, and histories of ten steps meet few of the faults that those of forty do.
 */
import fc from 'fast-check';

fc.configureGlobal({ ...fc.readConfigureGlobal(), defaultSizeToMaxWhenMaxSpecified: true });
