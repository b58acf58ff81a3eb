/** Invalid arguments of the snapshot tool. Every case starts a process. */
import { testLocalCommands, toolCommands } from "../../testing/cli/arguments.ts";

testLocalCommands(toolCommands);
