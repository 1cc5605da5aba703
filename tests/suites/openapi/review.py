"""A release review with the generated client. Every response must be parsed into its generated class."""

from rnacos_client import AuthenticatedClient, Client, models
from rnacos_client.api.access import login
from rnacos_client.api.approvals import set_approval_rules
from rnacos_client.api.audit import search_audit_log
from rnacos_client.api.proposals import get_proposal_contents, list_proposals, update_proposal
from rnacos_client.api.releases import create_release
from rnacos_client.api.services import list_lost_services

from testkit import wait

# The server is on loopback, so proxies in the environment must not be used.
DIRECT = {"trust_env": False}


def log_in(url: str, user: str, password: str) -> AuthenticatedClient:
    body = models.LoginBody(username=user, password=password)
    grant = login.sync(client=Client(url, httpx_args=DIRECT), body=body)
    assert isinstance(grant, models.AccessToken), grant
    assert grant.username == user
    return AuthenticatedClient(url, token=grant.access_token, httpx_args=DIRECT)


def propose(author: AuthenticatedClient) -> int:
    rules = models.SetApprovalRulesBody(rules='[{"groupName": "shop", "approvals": 1, "approverRole": "*"}]')
    stored = set_approval_rules.sync(client=author, body=rules)
    assert isinstance(stored, models.SetApprovalRulesResponse200), stored
    change = models.ConfigChange(group_name="shop", data_id="app.yaml", content="timeout: 5")
    request = models.ReleaseRequest(changes=[change], reason="shorter timeout", propose=True)
    released = create_release.sync(client=author, body=request)
    assert isinstance(released, models.CreateReleaseResponse200), released
    assert isinstance(released.data, models.ReleaseResult), released.data
    assert released.data.release is None
    assert isinstance(released.data.proposal, int)
    return released.data.proposal


def proposal(client: AuthenticatedClient, number: int) -> models.ListedProposal:
    listed = list_proposals.sync(client=client, id=number)
    assert isinstance(listed, models.ListProposalsResponse200), listed
    return listed.data[0]


def decide(client: AuthenticatedClient, number: int, action: str) -> object:
    body = models.UpdateProposalBody(id=number, action=action, revision=proposal(client, number).revision)
    return update_proposal.sync(client=client, body=body)


def losses(client: AuthenticatedClient) -> list[models.ServiceOutage]:
    listed = list_lost_services.sync(client=client)
    assert isinstance(listed, models.ListLostServicesResponse200), listed
    return list(listed.data)


def run(url: str, password: str) -> None:
    author, reviewer = log_in(url, "nacos", password), log_in(url, "ann", password)
    print("ok: two users logged in")

    number = propose(author)
    assert proposal(reviewer, number).phase is models.ProposalPhase.OPEN
    contents = get_proposal_contents.sync(client=reviewer, id=number)
    assert isinstance(contents, models.GetProposalContentsResponse200), contents
    assert contents.data[0].content == "timeout: 5"
    print("ok: proposed a release")

    rejected = decide(author, number, "approve")
    assert isinstance(rejected, models.ErrorResponse), rejected
    for client, action in [(reviewer, "approve"), (author, "publish")]:
        decided = decide(client, number, action)
        assert isinstance(decided, models.UpdateProposalResponse200), decided
    ended = proposal(author, number)
    assert (ended.phase, ended.approvals) == (models.ProposalPhase.PUBLISHED, ["ann"]), ended
    print("ok: only the second user can approve it")

    audit = search_audit_log.sync(client=author, user="ann")
    assert isinstance(audit, models.SearchAuditLogResponse200), audit
    assert all(isinstance(row, models.AuditLogRow) for row in audit.data.items)
    assert any("approve" in row.action for row in audit.data.items), audit.data.items
    print("ok: the audit log has the approval")

    # The test in tests/project/openapi does not wait for this response.
    loss = wait("a service is listed as lost", lambda: losses(author), 120, 0.5)[0]
    assert (loss.name, loss.additional_properties) == ("cart", {}), loss
    print("ok: a lost service has the described fields")
