/**
 * The access page. It shows all users their own token, and administrators the rules in force on the
 * responding node. A query narrows the rules to those that allow an action.
 */
import type { AccessResponse, AccessRules } from "@kvcluster/protocol";
import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { messageOf } from "../../api/error-message.ts";
import { usePolled } from "../../api/polled.ts";
import { clock } from "../../components/countdown.tsx";
import { formatDuration } from "../../components/formats.ts";
import { Skeleton } from "../../components/lazy.tsx";
import { StatusSentence } from "../../components/status-sentence.tsx";
import { route } from "../../route.ts";
import { may, ownUser, session } from "../../session.ts";
import { flagPage } from "../../shell/flags.ts";
import type { Open } from "./changes.tsx";
import { NewToken } from "./new-token.tsx";
import { pathOf, questionIn, questionOf, summarize } from "./question.ts";
import { QuestionForm } from "./question-form.tsx";
import { Quotas } from "./quotas.tsx";
import { GrantList, Keys, Policies } from "./rules.tsx";
import { Tenants } from "./tenants.tsx";
import { UsersAndRoles } from "./users.tsx";

const REFRESH_MS = 10_000;

function Facts({ subject, issuer, expiresAt }: AccessResponse): JSX.Element {
  return (
    <>
      <span>
        Signed in as <b>{subject === "" ? issuer : subject}</b>
      </span>
      {ownUser() !== null ? (
        <span>The session lasts while it’s in use</span>
      ) : (
        <span>
          Token expires in <b>{formatDuration(Math.max(0, Date.parse(expiresAt) - clock.value))}</b>
        </span>
      )}
    </>
  );
}

function Rules({ access }: { access: AccessResponse }): JSX.Element {
  const question = questionOf(route.value.query);
  const path = pathOf(question);
  const { value, valuePath, error } = usePolled<AccessRules>(path, REFRESH_MS);
  const isDead = value?.policies.some(({ warning }) => warning !== undefined) === true;
  useEffect(() => flagPage("access", isDead), [isDead]);
  const [dialog, setDialog] = useState<JSX.Element | null>(null);
  const [round, setRound] = useState(0);
  const close = (): void => {
    setDialog(null);
    setRound((before) => before + 1);
  };
  const open: Open = (Shown) => setDialog(<Shown onClose={close} />);
  if (value === null && error === null) return <Skeleton />;
  const problem = { tone: "bad", sentence: messageOf(error) } as const;
  // Hide the displayed access rules if they're from an earlier query and the new one failed.
  const isOther = error !== null && valuePath !== path;
  return (
    <div class="page">
      <StatusSentence
        {...(value === null || error ? problem : summarize(value, questionIn(valuePath)))}
      >
        <Facts {...access} />
      </StatusSentence>
      <QuestionForm question={question} />
      {value === null || isOther ? null : (
        <>
          {valuePath.includes("?") ? null : <UsersAndRoles open={open} round={round} />}
          <Policies policies={value.policies} />
          {valuePath.includes("?") ? null : <Quotas quotas={value.quotas} />}
          {valuePath.includes("?") ? null : <Tenants open={open} round={round} />}
          <Keys keys={value.keys} isFiltered={valuePath.includes("?")} />
          <NewToken keys={value.keys} />
        </>
      )}
      {dialog}
    </div>
  );
}

export function AccessPage(): JSX.Element {
  const { value } = session;
  if (value.type !== "signedIn") return <Skeleton />;
  const { access } = value;
  if (may("admin")) return <Rules access={access} />;
  return (
    <div class="page">
      <StatusSentence tone="ok" sentence="This is what your token allows">
        <Facts {...access} />
      </StatusSentence>
      <GrantList grants={access.grants} />
    </div>
  );
}
