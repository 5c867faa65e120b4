// greenroom/admin: for tools that manage a mesh.
// Released names come through the main entry, which keeps them. Export a new name here alone, from its own file.

// # Managing a mesh
// Invitations, bans and the mesh secret. Bans and rotation work only in a root of a named mesh. See
// docs/operations/security.md.
export {
  acceptInvitation,
  invite,
  leaveMesh,
  residentRootOf,
  runResidentRoot,
  bannedMembers,
  banMember,
  unbanMember,
  knownMeshes,
  rotateSecret,
} from './index.ts'
export type {
  InviteOptions,
  ResidentRoot,
  BanOptions,
  BannedMember,
  Confirmations,
  KnownMesh,
  RotateResult,
  RotateOptions,
} from './index.ts'

// # Grants
// Rights that limit what a member may do. See docs/guides/guests.md#grants.
export { acceptGrant, issueGrant, listGrants, machineId, revokeGrant } from './index.ts'
export type { GrantInfo, GrantMeshOptions, GrantOptions, IssuedGrant, RevokeOptions, RevokeResult } from './index.ts'
