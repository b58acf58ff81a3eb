/**
 * Day-to-day operations, on one operator and one store. Each scenario leaves three healthy members
 * behind, except for the last ones, which delete the store. Each file also runs by itself.
 */
import "./operations/repair.ts";
import "./operations/plugin.ts";
import "./operations/roll.ts";
import "./operations/scale.ts";
import "./operations/loss.ts";
import "./operations/operator.ts";
import "./operations/settled.ts";
