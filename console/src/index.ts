/** The console's entry point in the browser. It imports the styles in order, then the page. */
import "./style/tokens.css";
import "./style/base.css";
import "./style/shell.css";
import "./style/tables.css";
import "./style/parts.css";
import "uplot/dist/uPlot.min.css";
import "./components/data-table.css";
import "./components/code.css";
// The styles of all pages load up front. They're small, and no page may appear unstyled.
import "./pages/access/access.css";
import "./pages/cluster/cluster.css";
import "./pages/coordination/coordination.css";
import "./pages/data/data.css";
import "./pages/data/time-travel.css";
import "./pages/load/load.css";
import "./pages/security/security.css";
import "./pages/backups/backups.css";
import { start } from "./start.tsx";

start();
