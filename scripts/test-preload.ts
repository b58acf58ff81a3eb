/**
 * Loaded into each process of `make test`. To find the test that an uncaught error belongs to,
 * `node:test` tracks every promise, which makes simulations up to three times slower. This turns
 * that off. An uncaught error ends the process instead, as it does outside of tests.
 */
import asyncHooks from "node:async_hooks";

const { createHook } = asyncHooks;
asyncHooks.createHook = (callbacks) =>
  createHook(Object.assign(callbacks, { trackPromises: false }));

for (const event of ["uncaughtException", "unhandledRejection"]) {
  process.on(event, (error) => {
    console.error(error);
    process.exit(1);
  });
}
