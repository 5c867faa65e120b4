export default { serverExternalPackages: ['greenroom'] }
