# Runs its arguments, which delay a planned stop. A server that is still starting has no clients and no vote to hand over.
case $(apogee-health) in
  'no server has started' | *' is not ready: starting') exit 0 ;;
esac
exec "$@"
