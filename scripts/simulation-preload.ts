/**
 * Loaded into the simulations' processes. `node:test` tracks every promise to know which test is
 * running, which makes them up to three times slower. This turns that off, so an uncaught error
 * ends the process, and an `after` hook that is added after an `await` belongs to the whole file.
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
