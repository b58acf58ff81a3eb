/** Where the browser begins: styles in their order, then the page. */
import "./style/tokens.css";
import "./style/base.css";
import "./style/shell.css";
import "./style/tables.css";
import "./style/parts.css";
import "uplot/dist/uPlot.min.css";
import "./components/data-table.css";
import "./components/code.css";
// Those of all pages: they are small, and a page must never appear without them.
import "./pages/access/access.css";
import "./pages/cluster/cluster.css";
import "./pages/coordination/coordination.css";
import "./pages/data/data.css";
import "./pages/data/time-travel.css";
import "./pages/security/security.css";
import "./pages/backups/backups.css";
import { start } from "./start.tsx";

start();
