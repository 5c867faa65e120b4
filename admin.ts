// greenroom/admin: for tools that manage a mesh.
// The main entry checks the Node version and the launcher, and registers the error classes.
import './index.ts'

// # Managing a mesh
// Invitations, bans and the mesh secret. Bans and rotation work only in a root of a named mesh. See
// docs/operations/security.md.
export { acceptInvitation } from './features/joining/accept-invitation.ts'
export { invite, type InviteOptions } from './features/joining/invite.ts'
export { leaveMesh } from './startup/root/leave-mesh.ts'
export { residentRootOf, runResidentRoot, type ResidentRoot } from './startup/root/resident-root.ts'
export { bannedMembers, banMember, unbanMember, type BanOptions } from './discovery/admission/ban-member.ts'
export type { BannedMember } from './discovery/records/ban.ts'
export type { Confirmations, RotateResult } from './discovery/admission/confirmations.ts'
export { knownMeshes, type KnownMesh } from './discovery/admission/known-meshes.ts'
export { rotateSecret, type RotateOptions } from './discovery/admission/rotate-secret.ts'

// # Grants
// Rights that limit what a member may do. See docs/guides/guests.md#grants.
export { acceptGrant, issueGrant, listGrants, machineId, revokeGrant } from './features/grant-admin/grants.ts'
export type { GrantInfo } from './features/grants/grant-info.ts'
export type {
  GrantMeshOptions,
  GrantOptions,
  IssuedGrant,
  RevokeOptions,
  RevokeResult,
} from './features/grant-admin/grant-options.ts'
