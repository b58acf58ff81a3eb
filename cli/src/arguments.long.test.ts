/** Tests invalid arguments of the snapshot tool. Every case starts a process. */
import { testLocalCommands, toolCommands } from "../testing/arguments.ts";

testLocalCommands(toolCommands);
