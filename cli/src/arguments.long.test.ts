/** Tests invalid arguments of the backup tool. Every case starts a process. */
import { testLocalCommands, toolCommands } from "../testing/arguments.ts";

testLocalCommands(toolCommands);
