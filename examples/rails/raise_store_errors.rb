# frozen_string_literal: true

# Makes one RedisCacheStore raise the errors of its client, which it otherwise treats as cache misses. The option
# error_handler cannot do that, because Rails 6 ignores a StandardError from it.
# See docs/guide/frameworks.md#rails in Holdfast's source.
module RaiseStoreErrors
  # Fails the application's start if a release of Rails lacks the private method that this module replaces.
  def self.extended(store)
    raise TypeError, "#{store.class} has no method failsafe" unless store.class.private_method_defined?(:failsafe)
  end

  private

  def failsafe(*, **)
    yield
  end
end
